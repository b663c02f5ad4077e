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
#include "server/commands/memory/transient_memory.h"
#include "server/commands/missing_commands.h"
#include "server/commands/read_meter.h"
#include "server/commands/refusal.h"
#include "server/commands/renamed_commands.h"
#include "server/commands/script_inputs.h"
#include "server/commands/shards/shard_access.h"
#include "server/commands/table_at_level.h"
#include "server/search/registry.h"
#include "server/store/breather.h"
#include "server/store/store.h"

namespace redraft::commands {

namespace {

using Called = scripting::Outside::Called;

constexpr std::string_view kNotFromScript = "This Redis command is not allowed from script";
constexpr std::uint64_t kNodeCommandWork = 30'000;  // as much as INFO or COMMAND LIST takes

Called refuse(std::string_view error) {
  return {Called::Kind::kRefused, error};
}

// WAIT and WAITAOF in a script. They cannot block, and report the copies that every committed write has.
void answer_wait_in_script(Context& context, bool aof, std::span<const std::string_view> arguments,
                           resp::Writer& reply) {
  const std::optional<std::int64_t> first = resp::parse_int64(arguments[1]);
  if (!first) return reply.error(kNotAnInteger);
  if (aof && *first != 0 && *first != 1) return reply.error("ERR value is out of range, value must between 0 and 1");
  if (aof && resp::parse_int64(arguments[2]).value_or(-1) < 0) {
    return reply.error("ERR value is out of range, must be positive");
  }
  const std::optional<std::int64_t> timeout = resp::parse_int64(arguments.back());
  if (!timeout) return reply.error("ERR timeout is not an integer or out of range");
  if (*timeout < 0) return reply.error("ERR timeout is negative");
  const bool is_known = context.has(Feature::kScriptInputs);
  if (aof) {
    reply.array(2);
    reply.integer(is_known ? 1 : 0);
  }
  reply.integer(is_known ? static_cast<std::int64_t>(context.store.script_inputs().quorum_replicas) : 0);
}

// A script that runs as a read may run again, so it can call only those of the node's commands that change nothing.
bool only_describes_node(const Command& command) {
  if (command.name.ends_with("|help")) return true;
  if (command.container == CommandId::kSlowlog) return command.name != "slowlog|reset";
  return !command.is(kAdmin) && !command.is(kNoMulti) && !command.is(kWrite) && (command.categories & kConnection) == 0;
}

// Returns true for a command on the data that a logged script cannot call.
bool needs_own_node(const Command& command) {
  return command.id == CommandId::kObjectFreq || command.id == CommandId::kObjectIdletime ||
         command.id == CommandId::kMigrate || ((command.categories & kSearchCategory) != 0 && !command.is(kWrite));
}

bool is_forbidden_in_scripts(const Context& context, const Command& command) {
  if (!command.is(kNoScript) && command.id != CommandId::kWaitaof) return false;
  if (!context.has(Feature::kRedis8Scripts)) return true;
  if (command.id == CommandId::kDebug) return context.store.setting_number(kScriptsMayDebug, 0) == 0;
  return command.id != CommandId::kWaitaof;
}

// Returns true for a command with the flag kNoScript that lacks this flag in Redis or Valkey.
bool is_forbidden_only_here(const Command& command) {
  return command.name.starts_with("ft.cursor|") || command.name == "cluster|cancelslotmigrations" ||
         command.name == "cluster|getslotmigrations" || command.name == "cluster|migrateslots";
}

std::string advice_for(const Command& command) {
  return ": send '" + std::string(command.name) + "' as a separate command";
}

// Runs the subcommands of DEBUG whose reply is the same on every node. Returns false for the others.
bool debug_in_script(ScriptHost& host, std::span<const std::string_view> arguments, resp::Writer& reply) {
  if (arguments.size() != 3) return false;
  // A script cannot receive a push message.
  if (equals_ignoring_case(arguments[1], "protocol") && !equals_ignoring_case(arguments[2], "push")) {
    answer_debug_protocol(arguments[2], reply);
    return true;
  }
  if (!equals_ignoring_case(arguments[1], "sleep")) return false;
  if (const std::optional<std::uint64_t> sleep_us = read_debug_sleep_us(arguments[2], reply)) {
    if (host.watcher() != nullptr) host.watcher()->script_sleeps(*sleep_us);
    reply.ok();
  }
  return true;
}

// A logged script gets the names of the leader that has logged it. The source of REPLICAOF has its own.
const store::RenamedCommands* renamed_commands_for(const Context& context, ScriptHost& host) {
  if (!context.has(Feature::kRenamesInScripts) || context.from_source) return nullptr;
  const bool asks_node = !context.applying && host.node() != nullptr;
  const store::RenamedCommands& renamed =
      asks_node ? host.node()->renamed_commands() : context.store.script_inputs().renamed_commands;
  return renamed.empty() ? nullptr : &renamed;
}

}  // namespace

ScriptCalls::ScriptCalls(Context& context, ScriptHost& host, std::uint32_t flags, bool read_only, ScriptMeter* meter)
    : context_(context),
      host_(host),
      renamed_(renamed_commands_for(context, host)),
      read_only_(read_only || (flags & scripting::kNoWrites) != 0),
      allows_oom_((flags & scripting::kAllowOom) != 0),
      db_(context.db),
      meter_(meter) {}

// Texts and their order as in Redis (redis/redis:src/script.c, scriptCall).
Called ScriptCalls::call(std::span<const std::string_view> arguments, resp::Writer& reply) {
  is_unsupported_ = false;
  const Called called = check_and_run(arguments, reply);
  return own_refusal_.empty() ? called : Called{Called::Kind::kStop};
}

Called ScriptCalls::check_and_run(std::span<const std::string_view> arguments, resp::Writer& reply) {
  constexpr std::string_view kUnknown = "Unknown Redis command called from script";
  constexpr std::size_t kNameShown = 64;
  const Command* const command = find(arguments);
  if (command == nullptr && context_.has(Feature::kWholeRefusals) && is_missing_command(arguments)) {
    const std::string name(arguments[0].substr(0, kNameShown));
    return refuse_as_unsupported(kUnknown, ": redraft does not support '" + name + "'");
  }
  if (command == nullptr) return refuse(kUnknown);
  if (context_.meter != nullptr && !may_repeat_in_script(*command)) return {Called::Kind::kStop};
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
  if (context_.meter != nullptr && context_.meter->is_long()) return {Called::Kind::kStop};
  if (watcher != nullptr && called.kind == Called::Kind::kReplied) {
    watcher->script_called(*command, arguments, std::string_view(reply.out()).substr(begin));
  }
  return meter_ == nullptr ? called : measure(called, std::string_view(reply.out()).substr(begin));
}

// Redis lets a script that has begun to write use any amount of memory, so scripts do not expect these errors.
Called ScriptCalls::measure(Called called, std::string_view reply) {
  if (context_.applying && reply.starts_with('-')) {
    const std::string_view error = reply.substr(1, reply.size() - 3);
    if (error.starts_with("OOM ")) limit_error_ = error;
  }
  if (!meter_->count_call(reply.size())) limit_error_ = "ERR " + std::string(scripting::kOutOfMemory);
  if (!limit_error_.empty()) return {Called::Kind::kStop};
  called.budget = &meter_->budget();
  return called;
}

// A node of an older release may run the same script, and does not know what is new.
const Command* ScriptCalls::find(std::span<const std::string_view>& arguments) {
  const Command* const command =
      renamed_ == nullptr ? find_command(arguments) : find_renamed_command(*renamed_, arguments, renamed_arguments_);
  return if_exists_at(command, context_.level);
}

// Whether it may run; kReplied stands for yes.
Called ScriptCalls::check(const Command& command, std::span<const std::string_view> arguments) {
  if (!arity_fits_at(command, arguments.size(), context_.level) || command.is_container) {
    return refuse("Wrong number of args calling Redis command from script");
  }
  if (is_forbidden_in_scripts(context_, command)) {
    const bool is_ours = context_.has(Feature::kWholeRefusals) && is_forbidden_only_here(command);
    return is_ours ? refuse_as_unsupported(kNotFromScript, advice_for(command)) : refuse(kNotFromScript);
  }
  if (std::string why = context_.surroundings.refusal(context_.user, db_, command, arguments); !why.empty()) {
    context_.surroundings.refused(db_, command, arguments);
    if (why.starts_with("NOPERM ")) why.erase(0, 7);
    refusal_ = (context_.has(Feature::kScriptAclErr) ? "-ERR" : "-NOPERM") + (" ACL failure in script: " + why);
    return refuse(refusal_);
  }
  if (const store::ShardState& shards = context_.store.shards(); shards.active()) {
    if (const std::string_view why = shard_error_in_script(shards, command, arguments); !why.empty()) {
      context_.surroundings.script_out_of_reach(why);
      // At the main port a script may catch this error, as in Redis Cluster.
      if (why != kForeignKeyInScriptError || context_.sees_all_shards) return refuse_as_unsupported(why);
      is_unsupported_ = true;
      return refuse(why);
    }
    if (context_.sees_all_shards && needs_other_shards(shards, command, arguments)) {
      context_.surroundings.script_out_of_reach(kAllKeysInScriptError);
      return refuse_as_unsupported(kAllKeysInScriptError);
    }
    if (shards.several && context_.has(Feature::kWholeRefusals) && drops_indexes(command, arguments, db_) &&
        !search::index_names(context_.store).empty()) {
      return refuse_as_unsupported(kIndexFlushInScriptError);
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
  inner.meter = context_.meter;
  if (stops_at_refusals()) collect_refusal(inner, own_refusal_);
  const bool is_shard = context_.store.shards().active();
  if (is_shard && !context_.surroundings.enter_command(inner)) return refuse("The script is going to be undone");
  try {
    if (meter_ != nullptr) {
      run_within(inner, meter_->call_bytes(), [this](Context& call) { meter_->execute(call); });
    } else {
      execute_charged(inner);
    }
    if (is_shard) context_.surroundings.leave_command(inner);
  } catch (const std::exception& error) {
    // Lua would catch it, and the script would continue after a command that is half done.
    ensure(!context_.applying, error.what());
    return refuse("-OOM not enough memory for this command");
  }
  is_unsupported_ = reply.out().starts_with('-') && needs_own_node(command);
  return {.work = inner.work};
}

// Runs a command that a node answers by itself. A logged script gets only what is the same on every node
// (redis-semantics, "Scripts").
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
    case CommandId::kPublish:
    case CommandId::kSpublish:
      static_cast<void>(
          context_.surroundings.publish_applied(arguments[1], arguments[2], command.id == CommandId::kSpublish));
      [[fallthrough]];
    case CommandId::kTime:
      return answer_from_inputs(command, arguments, reply);
    case CommandId::kPubsubChannels:
    case CommandId::kPubsubNumpat:
    case CommandId::kPubsubNumsub:
    case CommandId::kPubsubShardchannels:
    case CommandId::kPubsubShardnumsub:
      if (!context_.has(Feature::kScriptInputs)) break;
      return answer_from_inputs(command, arguments, reply);
    case CommandId::kClusterKeyslot:
      if (!context_.has(Feature::kScriptInputs)) break;
      reply.integer(store::slot_of(arguments[2]));
      return {};
    case CommandId::kWait:
    case CommandId::kWaitaof:
      if (!context_.has(Feature::kRedis8Scripts)) break;
      if (describe_node(command, arguments, reply)) return {.work = kNodeCommandWork};
      answer_wait_in_script(context_, command.id == CommandId::kWaitaof, arguments, reply);
      return {};
    case CommandId::kDebug:
      if (debug_in_script(host_, arguments, reply)) return {};
      if (!context_.has(Feature::kWholeRefusals)) return refuse(kNotFromScript);
      break;
    default:
      break;
  }
  if (is_command_command(command)) {
    answer_command_command(command, arguments, reply, context_.breather, context_.level);
    return {.work = kNodeCommandWork};
  }
  if (only_describes_node(command) && describe_node(command, arguments, reply)) return {.work = kNodeCommandWork};
  return refuse_as_unsupported(kNotFromScript, advice_for(command));
}

// A read-only script that runs as a read has nothing to undo, so it may catch the error.
bool ScriptCalls::stops_at_refusals() const {
  return undoes_refusals(context_) && (context_.applying || !read_only_);
}

Called ScriptCalls::refuse_as_unsupported(std::string_view error, std::string_view advice) {
  is_unsupported_ = true;
  refusal_ = error;
  if (context_.has(Feature::kWholeRefusals)) refusal_ += advice;
  if (stops_at_refusals()) own_refusal_ = refusal_.starts_with('-') ? refusal_.substr(1) : "ERR " + refusal_;
  return refuse(refusal_);
}

// A client that sees all shards as one server must not get the figures of one.
bool ScriptCalls::describe_node(const Command& command, std::span<const std::string_view> arguments,
                                resp::Writer& reply) {
  return !context_.applying && !context_.sees_all_shards && context_.has(Feature::kScriptInputs) &&
         context_.surroundings.describe_node(command, arguments, reply);
}

Called ScriptCalls::answer_from_inputs(const Command& command, std::span<const std::string_view> arguments,
                                       resp::Writer& reply) {
  const bool has_inputs = context_.has(Feature::kScriptInputs);
  Called called;
  if (command.id == CommandId::kTime) {
    if (time_us_ == 0) time_us_ = has_inputs ? next_script_time_us(context_) : context_.clock_ms * 1000;
    const std::int64_t wall_ms = context_.store.to_wall_ms(time_us_ / 1000);
    reply.array(2);
    reply.bulk_integer(wall_ms / 1000);
    reply.bulk_integer(wall_ms % 1000 * 1000 + static_cast<std::int64_t>(time_us_ % 1000));
  } else if (has_inputs) {
    called.work = answer_from_subscribers(context_, command.id, arguments, reply);
  } else {
    reply.integer(0);
  }
  if (has_inputs) context_.surroundings.repeat_input(reply.out());
  return called;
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
  known = command != nullptr && arity_fits_at(*command, arguments.size(), context_.level);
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
