#include "server/commands/script_calls.h"

#include <exception>
#include <string>

#include "base/check.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/command_command.h"
#include "server/commands/debug_protocol.h"
#include "server/commands/letter_case.h"
#include "server/commands/memory/charged_execution.h"
#include "server/commands/shards/shard_access.h"
#include "server/store/breather.h"
#include "server/store/store.h"

namespace redraft::commands {

namespace {

using Called = scripting::Outside::Called;

constexpr std::string_view kNotFromScript = "This Redis command is not allowed from script";

Called refuse(std::string_view error) {
  return {Called::Kind::kRefused, error};
}

// WAIT and WAITAOF in a script. They cannot block, and the real counts differ between nodes, so they report 0.
void answer_wait_in_script(bool aof, std::span<const std::string_view> arguments, resp::Writer& reply) {
  const std::optional<std::int64_t> first = resp::parse_int64(arguments[1]);
  if (!first) return reply.error(kNotAnInteger);
  if (aof && *first != 0 && *first != 1) return reply.error("ERR value is out of range, value must between 0 and 1");
  if (aof && resp::parse_int64(arguments[2]).value_or(-1) < 0) {
    return reply.error("ERR value is out of range, must be positive");
  }
  const std::optional<std::int64_t> timeout = resp::parse_int64(arguments.back());
  if (!timeout) return reply.error("ERR timeout is not an integer or out of range");
  if (*timeout < 0) return reply.error("ERR timeout is negative");
  if (aof) {
    reply.array(2);
    reply.integer(0);
  }
  reply.integer(0);
}

bool is_forbidden_in_scripts(const Context& context, const Command& command) {
  if (!command.is(kNoScript) && command.id != CommandId::kWaitaof) return false;
  if (!context.has(Feature::kRedis8Scripts)) return true;
  if (command.id == CommandId::kDebug) return context.store.setting_number(kScriptsMayDebug, 0) == 0;
  return command.id != CommandId::kWaitaof;
}

// Runs the subcommands of DEBUG whose reply is the same on every node.
Called debug_in_script(ScriptHost& host, std::span<const std::string_view> arguments, resp::Writer& reply) {
  if (arguments.size() != 3) return refuse(kNotFromScript);
  // A script cannot receive a push message.
  if (equals_ignoring_case(arguments[1], "protocol") && !equals_ignoring_case(arguments[2], "push")) {
    answer_debug_protocol(arguments[2], reply);
    return {};
  }
  if (!equals_ignoring_case(arguments[1], "sleep")) return refuse(kNotFromScript);
  if (const std::optional<std::uint64_t> sleep_us = read_debug_sleep_us(arguments[2], reply)) {
    if (host.watcher() != nullptr) host.watcher()->script_sleeps(*sleep_us);
    reply.ok();
  }
  return {};
}

}  // namespace

ScriptCalls::ScriptCalls(Context& context, ScriptHost& host, std::uint32_t flags, bool read_only)
    : context_(context),
      host_(host),
      read_only_(read_only || (flags & scripting::kNoWrites) != 0),
      allows_oom_((flags & scripting::kAllowOom) != 0),
      db_(context.db) {}

// Texts and their order as in Redis (redis/redis:src/script.c, scriptCall).
Called ScriptCalls::call(std::span<const std::string_view> arguments, resp::Writer& reply) {
  const Command* const command = find(arguments);
  if (command == nullptr) return refuse("Unknown Redis command called from script");
  const Called objection = check(*command, arguments);
  if (objection.kind == Called::Kind::kRefused && host_.watcher() != nullptr) {
    const std::string error = (objection.error.starts_with('-') ? "" : "-ERR ") + std::string(objection.error);
    host_.watcher()->script_refused(*command, error);
  }
  if (objection.kind != Called::Kind::kReplied) return objection;
  ScriptHost::Watcher* const watcher = host_.watcher();
  if (watcher != nullptr) watcher->script_calls(db_, *command, arguments);
  const std::size_t begin = reply.out().size();
  const Called called = run(*command, arguments, reply);
  if (watcher != nullptr && called.kind == Called::Kind::kReplied) {
    watcher->script_called(*command, arguments, std::string_view(reply.out()).substr(begin));
  }
  return called;
}

// A node of an older release may run the same script, and does not know what is new.
const Command* ScriptCalls::find(std::span<const std::string_view> arguments) const {
  const Command* const command = find_command(arguments);
  return command != nullptr && command->level <= context_.level ? command : nullptr;
}

// Whether it may run; kReplied stands for yes.
Called ScriptCalls::check(const Command& command, std::span<const std::string_view> arguments) {
  if (!arity_fits(command, arguments.size()) || command.is_container) {
    return refuse("Wrong number of args calling Redis command from script");
  }
  if (is_forbidden_in_scripts(context_, command)) return refuse(kNotFromScript);
  if (std::string why = context_.surroundings.refusal(context_.user, db_, command, arguments); !why.empty()) {
    context_.surroundings.refused(db_, command, arguments);
    if (why.starts_with("NOPERM ")) why.erase(0, 7);
    refusal_ = (context_.has(Feature::kScriptAclErr) ? "-ERR" : "-NOPERM") + (" ACL failure in script: " + why);
    return refuse(refusal_);
  }
  if (const store::ShardState& shards = context_.store.shards(); shards.active()) {
    if (const std::string_view why = shard_error_in_script(shards, command, arguments); !why.empty()) {
      context_.surroundings.script_out_of_reach(why);
      return refuse(why);
    }
    if (context_.sees_all_shards && needs_other_shards(shards, command, arguments)) {
      context_.surroundings.script_out_of_reach(kAllKeysInScriptError);
      return refuse(kAllKeysInScriptError);
    }
  }
  // PUBLISH too: it reaches the subscribers of every node as a part of the entry. PFCOUNT may change what it counted,
  // so Redis refuses it in read-only scripts.
  const bool writes = command.is(kWrite) || command.where == Where::kForward;
  if (read_only_ && (writes || command.id == CommandId::kPfcount)) {
    return refuse("Write commands are not allowed from read-only scripts.");
  }
  if (writes) {
    ScriptHost::Running* const running = host_.running();
    // Only the first write of a script can be refused, before anything has happened.
    const bool is_first = running == nullptr || !running->wrote;
    if (is_first && command.is(kDenyOom) && !allows_oom_ && host_.lacks_memory(context_.applying)) {
      return refuse("-OOM command not allowed when used memory > 'maxmemory'.");
    }
    if (!context_.applying && host_.killed())
      return refuse("An earlier script in this transaction was killed, so this script cannot write");
    if (!context_.applying) return {Called::Kind::kStop, {}};
    if (running != nullptr) running->wrote = true;
  }
  return {};
}

Called ScriptCalls::run(const Command& command, std::span<const std::string_view> arguments, resp::Writer& reply) {
  if (command.where != Where::kLeader || command.handler == nullptr) return call_elsewhere(command, arguments, reply);
  Context inner{context_.store, context_.surroundings, context_.breather, reply, context_.random};
  inner.command = &command;
  inner.arguments = arguments;
  inner.db = db_;
  inner.clock_ms = context_.clock_ms;
  inner.index = context_.index;
  inner.origin = context_.origin;
  inner.user = context_.user;
  inner.level = context_.level;
  inner.applying = context_.applying;
  inner.may_block = false;
  inner.from_script = true;
  inner.from_source = context_.from_source;
  inner.budget = context_.budget;
  const bool is_shard = context_.store.shards().active();
  if (is_shard && !context_.surroundings.enter_command(inner)) return refuse("The script is going to be undone");
  try {
    execute_charged(inner);
    if (is_shard) context_.surroundings.leave_command(inner);
  } catch (const std::exception& error) {
    // Lua would catch it, and the script would continue after a command that is half done.
    ensure(!context_.applying, error.what());
    return refuse("-OOM not enough memory for this command");
  }
  return {};
}

// Of what a node answers by itself only what is the same on every node (redis-semantics, "Scripts").
Called ScriptCalls::call_elsewhere(const Command& command, std::span<const std::string_view> arguments,
                                   resp::Writer& reply) {
  switch (command.id) {
    case CommandId::kSelect:
      return select(arguments[1], reply);
    case CommandId::kPing:
      if (arguments.size() > 2) return refuse("-ERR wrong number of arguments for 'ping' command");
      arguments.size() == 2 ? reply.bulk(arguments[1]) : reply.simple("PONG");
      return {};
    case CommandId::kEcho:
      reply.bulk(arguments[1]);
      return {};
    case CommandId::kTime:
      reply.array(2);
      reply.bulk_integer(context_.store.to_wall_ms(context_.clock_ms) / 1000);
      reply.bulk_integer(context_.store.to_wall_ms(context_.clock_ms) % 1000 * 1000);
      return {};
    case CommandId::kPublish:
    case CommandId::kSpublish:
      static_cast<void>(
          context_.surroundings.publish_applied(arguments[1], arguments[2], command.id == CommandId::kSpublish));
      // How many heard it differs from node to node.
      reply.integer(0);
      return {};
    case CommandId::kWait:
    case CommandId::kWaitaof:
      if (!context_.has(Feature::kRedis8Scripts)) break;
      answer_wait_in_script(command.id == CommandId::kWaitaof, arguments, reply);
      return {};
    case CommandId::kDebug:
      return debug_in_script(host_, arguments, reply);
    default:
      break;
  }
  if (is_command_command(command)) {
    answer_command_command(command, arguments, reply, context_.breather, context_.level);
    return {};
  }
  return refuse(kNotFromScript);
}

Called ScriptCalls::select(std::string_view number, resp::Writer& reply) {
  const auto wanted = resp::parse_int64(number);
  // These errors are replies as in Redis, so that INFO counts a failed call.
  const auto fail = [&](std::string_view error) {
    if (!context_.has(Feature::kRedis8Scripts)) return refuse(error);
    reply.error(error.substr(1));
    return Called{};
  };
  if (!wanted) return fail("-ERR value is not an integer or out of range");
  if (*wanted < 0 || *wanted >= static_cast<std::int64_t>(context_.store.database_count())) {
    return fail("-ERR DB index is out of range");
  }
  db_ = static_cast<std::uint32_t>(*wanted);
  reply.ok();
  return {};
}

bool ScriptCalls::may_call(std::span<const std::string_view> arguments, bool& known) {
  const Command* const command = find(arguments);
  known = command != nullptr && arity_fits(*command, arguments.size());
  return known && context_.surroundings.refusal(context_.user, db_, *command, arguments).empty();
}

void ScriptCalls::log(int level, std::string_view line) {
  if (host_.watcher() != nullptr) host_.watcher()->script_logs(level, line);
}

bool ScriptCalls::go_on() {
  context_.breather.breathe();
  if (host_.watcher() != nullptr && host_.running() != nullptr) host_.watcher()->script_runs(*host_.running());
  const ScriptHost::Running* const running = host_.running();
  return running == nullptr || !running->kill || context_.applying;
}

}  // namespace redraft::commands
