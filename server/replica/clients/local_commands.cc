#include "server/replica/clients/local_commands.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "server/commands/feature_level.h"
#include "server/commands/letter_case.h"
#include "server/commands/local_replies.h"
#include "server/replica/clients/administration.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/local.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

// Returns true for a node-local command that Redis or Valkey runs in a transaction, and redraft does not.
bool is_refused_by_exec(const Command& command, std::span<const std::string_view> arguments) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"cluster|addslots", "cluster|addslotsrange", "cluster|cancelslotmigrations", "cluster|delslots",
       "cluster|delslotsrange", "cluster|flushslots", "cluster|forget", "cluster|getslotmigrations", "cluster|meet",
       "cluster|migrateslots", "cluster|replicate", "cluster|reset", "cluster|set-config-epoch", "cluster|setslot",
       "module|load", "module|loadex", "module|unload", "replicaof", "slaveof"});
  if (command.where != commands::Where::kLocal) return false;
  const auto has_word = [arguments](std::size_t at, std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words, [&](auto word) { return commands::equals_ignoring_case(arguments[at], word); });
  };
  if (command.id == CommandId::kDebug)
    return has_word(1, {"loadaof", "populate", "reload", "set-disable-deny-scripts"});
  if (command.name == "script|debug") return has_word(2, {"sync", "yes"});
  // With shards, the proxy puts this word in the place of OFF and SKIP.
  if (command.id == CommandId::kClientReply) return has_word(2, {"not-in-multi"});
  return std::ranges::contains(kNames, command.name);
}

}  // namespace

namespace {

// Yield to Raft after a node-local command that took longer than this, because thousands of clients may send such a
// command at once.
constexpr std::uint64_t kQuickLocal_ns = 10'000;

// Returns true for an ACL SETUSER or ACL DELUSER that changes only users other than the client's own. Such commands can
// be pipelined into the log like writes, and are checked when they are applied. Returns false for a command that
// removes a password, because the password must be looked up first.
bool changes_other_users(const Session& session, const commands::Command& command, LocalCommands::Arguments arguments) {
  const auto none = [](LocalCommands::Arguments words, auto matches) { return std::ranges::none_of(words, matches); };
  if (command.id == commands::CommandId::kAclSetuser) {
    return arguments[2] != session.user && none(arguments.subspan(3), [](auto rule) { return rule.starts_with('<'); });
  }
  return command.id == commands::CommandId::kAclDeluser &&
         none(arguments.subspan(2), [&](auto name) { return name == session.user; });
}

// Returns the real arguments of a queued command, or nothing if no secret was withheld from it.
std::vector<std::string> take_withheld(Session& session, const Command& command, LocalCommands::Arguments arguments) {
  for (std::size_t i = 0; i < arguments.size() && !session.withheld.empty(); ++i) {
    const auto found = session.withheld.find(arguments[i]);
    if (found == session.withheld.end() || found->second.id != command.id) continue;
    for (const std::string& argument : found->second.arguments) session.withheld_bytes -= argument.size();
    return std::move(session.withheld.extract(found).mapped().arguments);
  }
  return {};
}

}  // namespace

LocalCommands::LocalCommands(const ClientServices& services, local::Actions& actions, Pushes& pushes, Closer& closer)
    : ClientComponent(services), actions_(actions), pushes_(pushes), closer_(closer) {}

bool LocalCommands::dispatch(Session& session, const Command& command, Arguments arguments) {
  const bool follows = changes_other_users(session, command, arguments);
  if (!session.pending.empty() && !(follows && may_follow_change(session, arguments))) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (command.container != CommandId::kClient) session.consume_caching();
  session.blocking.for_replicas = command.id == CommandId::kWait || command.id == CommandId::kWaitaof;
  run(session, command, arguments, session.writer());
  // Count the command after it has run, so that INFO does not include itself and CONFIG RESETSTAT is the first command
  // counted after the reset.
  output_.count(session, command);
  if (!session.pending.empty() && !follows) session.hold(Hold::kOrder);
  if (session.half_closed && session.waits()) closer_.close_now(session);
  return true;
}

// Returns true if an ACL change may be pipelined after the session's pending requests, which must all be ACL changes
// too. Checking the newest request is enough, because no ACL change is queued after a request of another kind.
bool LocalCommands::may_follow_change(const Session& session, Arguments arguments) const {
  const commands::Command* const last = session.pending.back().command;
  return last != nullptr && last->id == commands::CommandId::kChangeUsers && group_.takes_writes() &&
         group_.room_for(std::min(encoded_size({}, arguments), kPayloadMax));
}

void LocalCommands::run(Session& session, const Command& command, Arguments arguments, resp::Writer& reply) {
  const Pushes::Running running(pushes_);
  const std::size_t begin = session.output().size();
  const std::uint64_t begin_ns = host_.measure_ns();
  if (command.is(commands::kAdmin) || command.is(commands::kNoAuth)) {
    call_handler(session, command, arguments, reply, false);  // an operator must always be able to log in and to act
  } else {
    const RunningRead read(group_.poison().reads(), command.id, session.db, arguments);
    read.refused() ? reply.error(PoisonReads::kError) : call_handler(session, command, arguments, reply, false);
  }
  const std::uint64_t took_ns = output_.executed(session, command, arguments, begin_ns, session.output_from(begin));
  output_.count_errors(session, begin);
  if (session.silent) session.output().resize(begin);
  output_.report(session);
  if (took_ns > kQuickLocal_ns) host_.pump();
}

void LocalCommands::call_handler(Session& session, const Command& command, Arguments arguments, resp::Writer& reply,
                                 bool in_transaction) {
  const local::LocalHandler handler = local::find_local(command.id);
  ensure(handler != nullptr, "every command that runs locally has a handler");
  log_administration(host_, session, command, arguments);
  local::LocalContext context{actions_, session, arguments, reply, command, in_transaction};
  handler(context);
}

void LocalCommands::run_queued(Session* session, const Command& command, Arguments arguments, resp::Writer& reply) {
  if (command.id == CommandId::kUnwatch) return reply.ok();
  if (session == nullptr && !commands::runs_on_any_node(command.id)) return reply.null();
  if (session == nullptr) {
    Session stand_in(kNoSession, {});
    return call_handler(stand_in, command, arguments, reply, true);
  }
  const std::vector<std::string> withheld = take_withheld(*session, command, arguments);
  const std::vector<std::string_view> restored(withheld.begin(), withheld.end());
  call_handler(*session, command, restored.empty() ? arguments : Arguments(restored), reply, true);
  host_.pump();  // node-local commands do not yield to Raft themselves, and some scan every client
}

Result<std::vector<std::string>> LocalCommands::cluster_change(Session& session, const Command& command,
                                                               Arguments arguments) {
  if (is_refused_by_exec(command, arguments)) return invalid_input(local::kNotInTransaction);
  const bool may_change = command.id == CommandId::kAclSetuser || command.id == CommandId::kAclDeluser ||
                          command.id == CommandId::kAclLoad || command.id == CommandId::kConfigSet ||
                          (command.id == CommandId::kDebug && commands::equals_ignoring_case(arguments[1], "poison"));
  std::vector<std::string> change;
  if (!may_change || state_.store() == nullptr) return change;
  std::string unread;
  resp::Writer reply(unread, resp::Writer::Protocol::kResp2);
  local::LocalContext context{actions_, session, arguments, reply, command, true, &change};
  local::find_local(command.id)(context);
  if (unread.starts_with('-' + std::string(local::kNotInTransaction))) return invalid_input(local::kNotInTransaction);
  return change;
}

}  // namespace redraft::replica
