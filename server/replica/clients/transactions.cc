#include <algorithm>
#include <array>

#include "base/planted.h"
#include "server/commands/feature_level.h"
#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/watch.h"
#include "server/replica/clients/administration.h"
#include "server/replica/clients/clients.h"
#include "server/replica/local/local.h"
#include "server/replica/state/queued_changes.h"

// MULTI, EXEC, DISCARD, WATCH and UNWATCH (redis-semantics, "Transactions"). A transaction is logged as one entry: the
// state of the watched keys, then the queued commands, each encoded as it would be on its own.

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

bool Clients::transaction_control(CommandId id) {
  return id == CommandId::kMulti || id == CommandId::kExec || id == CommandId::kDiscard || id == CommandId::kWatch ||
         id == CommandId::kUnwatch;
}

bool Clients::take_transaction_control(Session& session, const Command& command, Arguments arguments) {
  Transaction& transaction = session.transaction;
  const auto done = [&](std::string_view reply = {}) {
    output_.count(session, command);
    output_.executed(session, command, arguments, host_.measure_ns(), reply);
  };
  const auto say = [&](std::string_view error) {
    if (!error.empty()) done("-");
    answer(session, [&](resp::Writer& reply) { error.empty() ? reply.ok() : reply.error(error); });
    return true;
  };
  switch (command.id) {
    case CommandId::kMulti:
      if (transaction.open) return say("ERR MULTI calls can not be nested");
      done();
      transaction.open = true;
      return say("");
    case CommandId::kDiscard:
      if (!transaction.open) return say("ERR DISCARD without MULTI");
      done();
      forget_transaction(session);
      return say("");
    case CommandId::kUnwatch:
      if (transaction.open) return queue(session, command, arguments);
      done();
      unwatch(session);
      return say("");
    case CommandId::kWatch:
      if (transaction.open) return say("ERR WATCH inside MULTI is not allowed");
      return take_watch(session, command, arguments);
    default:
      if (!transaction.open) return say("ERR EXEC without MULTI");
      return take_exec(session, command);
  }
}

// WATCH waits for its read barrier as the connection's only pending request, so that a following EXEC knows what it
// saw.
bool Clients::take_watch(Session& session, const Command& command, Arguments arguments) {
  if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (!group_.leading()) return take_elsewhere(session, command, arguments);
  take_read(session, command, arguments);
  session.hold(Hold::kOrder);
  return true;
}

void Clients::run_watch(Session& session, Arguments arguments) {
  // A key that has expired by now counts as absent, even if no entry carries that time yet.
  const std::uint64_t clock_ms = group_.clock_ms();
  store::Steps steps(state_.breather());
  for (const std::string_view key : arguments.subspan(1)) {
    steps.step();
    const commands::WatchedKey seen =
        commands::watch_key(*state_.store(), session.db, key, clock_ms, state_.applied().value);
    if (!watches_.add(session.id(), session.db, key, !seen.absent)) continue;
    session.watched.push_back({std::string(key), seen});
    proxied_.key_watched(session);
  }
  watches_.use(*state_.store());
  session.writer().ok();
}

void Clients::unwatch(Session& session) {
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    watches_.remove(session.id(), watched.seen.db, watched.key);
  }
  session.watched.clear();
  if (state_.store() != nullptr) watches_.use(*state_.store());
}

bool Clients::queue(Session& session, const Command& command, Arguments arguments) {
  Transaction& transaction = session.transaction;
  const std::vector<std::string> change = change_for_all(session, command, arguments);
  if ((command.where != commands::Where::kLocal || !change.empty()) && !group_.leading()) {
    return take_elsewhere(session, command, arguments);
  }
  transaction.demand.add(commands::memory_demand(command, arguments));
  if (group_.limits_memory()) {
    const std::size_t queued_bytes = transaction.commands.size() + encoded_size({}, arguments);
    const std::string_view error = size_error(transaction.demand, queued_bytes);
    if (!error.empty()) return refuse(session, &command, error);
  }
  CommandId id = command.id;
  std::vector<std::string_view> replaced;
  const bool script = commands::is_script_call(command) && state_.store() != nullptr;
  const Arguments logged = script ? for_log(command, arguments, id, replaced) : arguments;
  if (change.empty()) {
    append_in_pieces(host_, transaction.commands, {.id = id}, logged);
  } else {
    log_administration(host_, session, command, arguments);
    const std::vector<std::string_view> words(change.begin(), change.end());
    append_in_pieces(host_, transaction.commands, {.id = id, .number = kForAllNodes}, words);
    transaction.writes = true;
    transaction.data = true;
  }
  ++transaction.count;
  // PUBLISH counts as a write too. As part of the entry, it reaches the subscribers of every node in log order.
  const bool publishes = command.where == commands::Where::kForward;
  transaction.writes =
      transaction.writes || command.is(commands::kWrite) || publishes || commands::changes_scripts(command);
  if (script) {
    transaction.needs_memory = transaction.needs_memory ||
                               commands::script_needs_memory(command, arguments, *state_.store(), state_.scripts());
    const commands::ScriptPath path = commands::script_path(command, arguments, *state_.store(), state_.scripts());
    transaction.scripts = transaction.scripts || path != commands::ScriptPath::kRead;
    transaction.writes = transaction.writes || path == commands::ScriptPath::kLog;
  }
  transaction.needs_memory = transaction.needs_memory || command.is(commands::kDenyOom);
  transaction.changes_data = transaction.changes_data || command.is(commands::kWrite);
  const bool about_connection = command.where == commands::Where::kLocal && command.id != CommandId::kPing &&
                                (command.categories & (commands::kConnection | commands::kPubsubCategory)) != 0;
  transaction.changes_session = transaction.changes_session || about_connection;
  transaction.data = transaction.data || command.where != commands::Where::kLocal;
  transaction.local =
      transaction.local || (command.where == commands::Where::kLocal && command.id != CommandId::kSelect);
  answer(session, [](resp::Writer& reply) { reply.simple("QUEUED"); });
  return true;
}

bool Clients::take_exec(Session& session, const Command& command) {
  Transaction& transaction = session.transaction;
  const std::string_view name = session.parser.arguments().front();
  if (transaction.aborted) {
    output_.count(session, command);
    output_.executed(session, command, std::span(&name, 1), host_.measure_ns(), "-EXECABORT");
    forget_transaction(session);
    answer_error(session, command, "EXECABORT Transaction discarded because of previous errors.");
    return true;
  }
  if (!group_.leading() && (transaction.data || !session.watched.empty())) {
    const bool taken = take_elsewhere(session, command, {});
    if (taken) forget_transaction(session);
    return taken;
  }
  std::string seen;
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    const std::string_view key = watched.key;
    const bool changed = watches_.changed(session.id(), watched.seen.db, key);
    append_command(seen,
                   {.number = changed ? watched.seen.index : state_.applied().value,
                    .db = watched.seen.db,
                    .details = {watched.seen.absent ? 1u : 0u, watched.seen.deadline_ms}},
                   std::span(&key, 1));
  }
  if (planted::is(planted::Bug::kWatchAtProposal) && state_.watched_changed(seen)) {
    forget_transaction(session);
    answer(session, [](resp::Writer& reply) { reply.null_array(); });
    return true;
  }
  const std::array<std::string_view, 4> arguments{name, seen, transaction.commands, kLacksMemory};
  // Scripts that may write are tried as reads, so that an endless one can be killed.
  const bool tries = transaction.scripts && !transaction.local && Pipeline::fits(encoded_size({}, arguments));
  if (transaction.writes || (transaction.scripts && !tries)) {
    if (transaction.scripts && lacks_replicas(session)) return refuse(session, &command, kNoReplicasError);
    if (transaction.scripts) group_.make_room();
    const std::size_t count = transaction.scripts && group_.lacks_memory() ? 4 : 3;
    if (!propose(session, CommandId::kTransaction, command, std::span(arguments).first(count))) return false;
  } else {
    take_read(session, command, std::span(arguments).first(3), tries);
  }
  // Later requests must see the database, user, protocol and subscriptions that the transaction sets.
  if (transaction.changes_session) session.hold(Hold::kOrder);
  forget_transaction(session);
  return true;
}

void Clients::forget_transaction(Session& session) {
  session.transaction = {};
  if (!session.watched.empty()) unwatch(session);
}

std::vector<std::string> Clients::change_for_all(Session& session, const Command& command, Arguments arguments) {
  const bool may_change = command.id == CommandId::kAclSetuser || command.id == CommandId::kAclDeluser ||
                          command.id == CommandId::kAclLoad || command.id == CommandId::kConfigSet ||
                          (command.id == CommandId::kDebug && commands::equals_ignoring_case(arguments[1], "poison"));
  std::vector<std::string> change;
  if (!may_change || state_.store() == nullptr || group_.feature_level() < commands::kSecondLevel) return change;
  std::string unread;
  resp::Writer reply(unread, resp::Writer::Protocol::kResp2);
  local::LocalContext context{actions_, session, arguments, reply, command, true, &change};
  local::find_local(command.id)(context);
  return change;
}

}  // namespace redraft::replica
