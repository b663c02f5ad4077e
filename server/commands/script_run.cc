#include "server/commands/script_run.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/memory/charged_execution.h"
#include "server/commands/read_meter.h"
#include "server/commands/script_calls.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

std::uint64_t memory_for_script(Context& context, ScriptHost& host) {
  const bool asks_node = !context.applying && host.node() != nullptr;
  return asks_node ? host.node()->script_memory() : context.store.script_inputs().memory_bytes;
}

// Has the request undone if the script's reply is an error that the server has caused, and not the script itself.
void abort_if_ended(Context& context, const ScriptCalls& calls, scripting::Ending ending, std::string_view reply) {
  const bool has_reached_limit =
      ending == scripting::Ending::kSteps || ending == scripting::Ending::kMemory || !calls.limit_error().empty();
  if (!reply.starts_with('-') || (!has_reached_limit && !calls.last_call_was_unsupported())) return;
  const std::string_view error = reply.substr(0, reply.find('\r'));
  context.surroundings.abort_request(error);
  ScriptHost::Watcher* const watcher = script_host(context).watcher();
  if (has_reached_limit && watcher != nullptr) watcher->script_aborted(error.substr(1));
}

}  // namespace

bool take_key_count(Context& context, std::string_view not_a_number, std::size_t& keys) {
  const auto count = resp::parse_int64(context.argument(2));
  if (!count) {
    context.reply.error(not_a_number);
    return false;
  }
  if (*count > static_cast<std::int64_t>(context.argument_count()) - 3) {
    context.reply.error("ERR Number of keys can't be greater than number of args");
    return false;
  }
  if (*count < 0) {
    context.reply.error("ERR Number of keys can't be negative");
    return false;
  }
  keys = static_cast<std::size_t>(*count);
  return true;
}

scripting::Budget script_budget(const Context& context) {
  const scripting::Budget usual;
  // A source Redis has loaded its libraries already, so lowered limits do not apply to them.
  const auto limit = [&](std::string_view name, std::uint64_t standard) {
    return std::max(context.store.setting_number(name, standard), context.from_source ? standard : 0);
  };
  const std::uint64_t steps = context.has(Feature::kFewerScriptSteps) ? usual.steps : 4'000'000'000;
  return {limit("script-memory-max", usual.memory_bytes), limit("script-steps-max", steps),
          context.has(Feature::kStrictScriptBudget)};
}

ScriptHost& script_host(Context& context) {
  ScriptHost* const host = context.surroundings.script_host();
  ensure(host != nullptr, "whoever runs script commands has a host for them");
  return *host;
}

// What runs by the log cannot be ended by anybody. So a script that took about a second there is tried as a read again,
// until it writes.
constexpr std::uint64_t kLongRun = 100'000'000;

bool run_script(Context& context, const ScriptRun& run) {
  if ((run.flags & (scripting::kCompatible | scripting::kNoWrites)) == 0 && run.read_only) {
    context.reply.error("ERR Can not execute a script with write flag using *_ro command.");
    return false;
  }
  ScriptHost& host = script_host(context);
  constexpr std::uint32_t kMayLackMemory = scripting::kCompatible | scripting::kNoWrites | scripting::kAllowOom;
  if ((run.flags & kMayLackMemory) == 0 && host.lacks_memory(context.applying)) {
    context.reply.error("OOM command not allowed when used memory > 'maxmemory'.");
    return false;
  }
  const MemoryBudget::ExtraMargin margin(net_growth_budget(context));
  ScriptHost::Running running;
  running.name = run.name;
  running.arguments = context.arguments;
  running.function = run.function;
  running.applying = context.applying && context.meter == nullptr;
  host.begin_run(running);
  std::optional<ScriptMeter> meter;
  if (context.has(Feature::kAtomicScripts)) meter.emplace(context, memory_for_script(context, host));
  ScriptCalls outside(context, host, run.flags, run.read_only, meter ? &*meter : nullptr);
  const resp::Writer::Deferred start = context.reply.defer();
  const std::size_t reply_begin = context.reply.out().size();
  const scripting::Invocation invocation{.name = run.name,
                                         .keys = context.arguments.subspan(3, run.keys),
                                         .arguments = context.arguments.subspan(3 + run.keys),
                                         .budget = meter ? meter->budget() : script_budget(context),
                                         .seed = context.random.next(),
                                         .shortest_numbers = context.has(Feature::kShortestScriptNumbers),
                                         .numbers = script_numbers(context.level)};
  scripting::Machine& machine = host.machine();
  const scripting::Ending ending = run.function ? machine.run_function(run.image, invocation, outside, context.reply)
                                                : machine.run_script(run.image, invocation, outside, context.reply);
  const bool wrote = host.running()->wrote;
  host.end_run();
  const bool lacked_memory = !outside.limit_error().empty();
  if (context.meter != nullptr) {
    // A script that was stopped runs again as an ordinary read, which finds out whether it writes.
    const bool is_short =
        ending == scripting::Ending::kNone && !lacked_memory && context.reply.nominal_size(start) <= ReadMeter::kBytes;
    if (!is_short) context.meter->set_long();
    return run.writes;
  }
  if (!outside.own_refusal().empty()) {
    context.reply.rollback(start);
    context.reply.error(outside.own_refusal());
    context.surroundings.abort_request('-' + outside.own_refusal());
    return false;
  }
  if (lacked_memory) {
    context.reply.rollback(start);
    context.reply.error(outside.limit_error() + " script: " + std::string(run.name));
  }
  if (meter) abort_if_ended(context, outside, ending, std::string_view(context.reply.out()).substr(reply_begin));
  const bool stopped = ending == scripting::Ending::kStopped && !lacked_memory;
  if (stopped) host.want_log();
  if (ending == scripting::Ending::kKilled) host.note_killed();
  return stopped || ((wrote || run.writes) && machine.steps() < std::min(kLongRun, invocation.budget.steps));
}

}  // namespace redraft::commands
