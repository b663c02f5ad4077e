#include "server/replica/clients/writes/transactions.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <vector>

#include "base/planted.h"
#include "resp/number.h"
#include "server/commands/local_replies.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/read_meter.h"
#include "server/commands/scripts.h"
#include "server/commands/search/prepared_search.h"
#include "server/replica/clients/administration.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/metrics/secrets.h"
#include "server/replica/state/queued_changes.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

// Queues a command without its passwords, because the transaction may be logged. A node-local command gets them back
// when it runs. MIGRATE needs none, because it always fails in a transaction.
void queue_without_secrets(Host& host, Session& session, const Command& command,
                           std::span<const std::string_view> arguments) {
  const std::string marker = "(redacted " + std::to_string(session.command_number) + ")";
  const std::vector<std::string_view> logged = without_secrets(command, arguments, marker);
  append_in_pieces(host, session.transaction.commands, {.id = command.id}, logged);
  if (command.where != commands::Where::kLocal || std::ranges::equal(logged, arguments)) return;
  session.withheld[marker] = {command.id, {arguments.begin(), arguments.end()}};
  for (const std::string_view argument : arguments) session.withheld_bytes += argument.size();
}

bool queues_node_change(std::string_view queued) {
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    if (changes_node_state(*commands::find_command(header.id))) return true;
  }
  return false;
}

}  // namespace

Transactions::Transactions(const ClientServices& services, Redirects& redirects, MinReplicas& min_replicas,
                           WatchedKeys& watched_keys, Refusals& refusals, MemoryAdmission& memory, Writes& writes,
                           Reads& reads, LocalCommands& local_commands)
    : ClientComponent(services),
      redirects_(redirects),
      min_replicas_(min_replicas),
      watched_keys_(watched_keys),
      refusals_(refusals),
      memory_(memory),
      writes_(writes),
      reads_(reads),
      local_commands_(local_commands) {}

bool Transactions::dispatch(Session& session, const Command& command, Arguments arguments) {
  Transaction& transaction = session.transaction;
  const auto done = [&](std::string_view reply = {}) {
    output_.count(session, command);
    output_.executed(session, command, arguments, host_.measure_ns(), reply);
  };
  const auto say = [&](std::string_view error) {
    if (!error.empty()) done("-");
    output_.answer(session, [&](resp::Writer& reply) { error.empty() ? reply.ok() : reply.error(error); });
    return true;
  };
  switch (command.id) {
    case CommandId::kMulti:
      if (transaction.open) return say("ERR MULTI calls can not be nested");
      done();
      transaction.open = true;
      if (session.pending.empty()) {  // forget the secrets of transactions that did not run
        session.withheld.clear();
        session.withheld_bytes = 0;
      }
      return say("");
    case CommandId::kDiscard:
      if (!transaction.open) return say("ERR DISCARD without MULTI");
      done();
      watched_keys_.end_transaction(session);
      return say("");
    case CommandId::kUnwatch:
      if (transaction.open) return queue(session, command, arguments);
      done();
      watched_keys_.unwatch(session);
      return say("");
    case CommandId::kWatch:
      if (transaction.open) return say("ERR WATCH inside MULTI is not allowed");
      return dispatch_watch(session, command, arguments);
    default:
      if (!transaction.open) return say("ERR EXEC without MULTI");
      return dispatch_exec(session, command);
  }
}

// WATCH runs as the connection's only pending request, and later requests wait until it is answered. This way a
// following EXEC knows the state in which WATCH found the keys.
bool Transactions::dispatch_watch(Session& session, const Command& command, Arguments arguments) {
  if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (!group_.leading()) return redirects_.redirect_or_hold(session, command, arguments);
  reads_.add(session, command, arguments);
  session.hold(Hold::kOrder);
  return true;
}

bool Transactions::queue(Session& session, const Command& command, Arguments arguments) {
  Transaction& transaction = session.transaction;
  const Result<std::vector<std::string>> checked = local_commands_.cluster_change(session, command, arguments);
  if (!checked) return refusals_.refuse(session, &command, checked.error().message);
  const std::vector<std::string>& change = *checked;
  if (!change.empty() && command.id != CommandId::kDebug && state_.store()->shards().several) {
    return refusals_.refuse(session, &command, "ERR Command not allowed inside a transaction with several shards");
  }
  if ((command.where != commands::Where::kLocal || !change.empty()) && !group_.leading()) {
    return redirects_.redirect_or_hold(session, command, arguments);
  }
  // One node alone runs a queued search, so its refusal could not undo the transaction.
  if (commands::scans_index(command.id) && state_.store() != nullptr) {
    const RunningRead check(group_.poison().reads(), command.id, session.db, arguments);
    const std::string why = check.refused()
                                ? std::string(PoisonReads::kError)
                                : commands::refusal_of_queued_search(*state_.store(), command.id, arguments);
    if (!why.empty()) return refusals_.refuse(session, &command, why);
  }
  transaction.demand.add(commands::memory_demand(command, arguments));
  if (command.where == commands::Where::kLeader)
    transaction.reply_bytes += memory_.estimate(session, command, arguments);
  if (group_.limits_memory() || transaction.commands.size() > kPayloadMax) {
    const std::size_t queued_bytes = transaction.commands.size() + encoded_size({}, arguments);
    const std::string_view error = memory_.size_error(transaction.demand, queued_bytes, true);
    if (!error.empty()) return refusals_.refuse(session, &command, error);
  }
  if (transaction.aborted && transaction.commands.size() > kPayloadMax)
    std::string().swap(transaction.commands);  // none of them will run
  CommandId id = command.id;
  std::vector<std::string_view> replaced;
  const bool script = commands::is_script_call(command) && state_.store() != nullptr;
  const Arguments logged = script ? script_for_log(state_, command, arguments, id, replaced) : arguments;
  if (change.empty() && may_have_secrets(command)) {
    queue_without_secrets(host_, session, command, arguments);
  } else if (change.empty()) {
    append_in_pieces(host_, transaction.commands, {.id = id}, logged);
  } else {
    log_administration(host_, session, command, arguments);
    const std::vector<std::string_view> words(change.begin(), change.end());
    append_in_pieces(host_, transaction.commands, {.id = id, .number = kForAllNodes}, words);
    transaction.writes = true;
    transaction.data = true;
  }
  ++transaction.count;
  if (command.id == CommandId::kSelect && state_.store() != nullptr) {
    const std::int64_t db = resp::parse_int64(arguments[1]).value_or(-1);
    if (db >= 0 && db < static_cast<std::int64_t>(state_.store()->database_count())) {
      transaction.selected_db = static_cast<std::uint32_t>(db);
    }
  }
  // PUBLISH makes the transaction a write. As part of the log entry, the message reaches the subscribers of every node
  // in log order.
  const bool publishes = command.where == commands::Where::kForward;
  transaction.writes =
      transaction.writes || command.is(commands::kWrite) || publishes || commands::changes_scripts(command);
  if (script) {
    transaction.calls_script = true;
    if (const auto body = script_to_replicate(group_, session, command, arguments)) {
      replicate_script(group_, *body);
      transaction.new_script = true;
    }
    transaction.needs_memory = transaction.needs_memory ||
                               commands::script_needs_memory(command, arguments, *state_.store(), state_.scripts());
    const commands::ScriptPath path = commands::script_path(command, arguments, *state_.store(), state_.scripts());
    transaction.scripts = transaction.scripts || path != commands::ScriptPath::kRead;
    transaction.writes = transaction.writes || path == commands::ScriptPath::kLog;
  }
  const bool stages_key = command.id == CommandId::kClusterReplicated && arguments.size() == 6;
  transaction.needs_memory = transaction.needs_memory || command.is(commands::kDenyOom) || stages_key;
  transaction.returns_values = transaction.returns_values || commands::may_return_values(command, arguments);
  transaction.changes_data = transaction.changes_data || command.is(commands::kWrite);
  const bool about_connection = command.where == commands::Where::kLocal && command.id != CommandId::kPing &&
                                (command.categories & (commands::kConnection | commands::kPubsubCategory)) != 0;
  transaction.changes_session = transaction.changes_session || about_connection;
  transaction.needs_one_node = transaction.needs_one_node || !commands::may_repeat_on_all_nodes(command);
  transaction.subscribes = transaction.subscribes || command.has(commands::kSubscribes);
  transaction.data = transaction.data || command.where != commands::Where::kLocal;
  transaction.local =
      transaction.local || (command.where == commands::Where::kLocal && command.id != CommandId::kSelect);
  transaction.has_local_reply = transaction.has_local_reply || (change.empty() && commands::has_local_reply(command));
  output_.answer(session, [](resp::Writer& reply) { reply.simple("QUEUED"); });
  return true;
}

bool Transactions::dispatch_exec(Session& session, const Command& command) {
  Transaction& transaction = session.transaction;
  const std::string_view name = session.parser.arguments().front();
  if (transaction.aborted) {
    output_.count(session, command);
    output_.executed(session, command, std::span(&name, 1), host_.measure_ns(), "-EXECABORT");
    watched_keys_.end_transaction(session);
    refusals_.answer_error(session, command, "EXECABORT Transaction discarded because of previous errors.");
    return true;
  }
  if (!group_.leading() && (transaction.data || !session.watched.empty())) {
    const bool consumed = redirects_.redirect_or_hold(session, command, {});
    if (consumed) watched_keys_.end_transaction(session);
    return consumed;
  }
  if (watched_keys_.change_of(session) == store::Change::kUnknown) {
    return refusals_.refuse(session, &command, commands::kWatchLost);
  }
  const std::string seen = watched_keys_.encode(session);
  if (planted::is(planted::Bug::kWatchAtProposal) && state_.watched_changed(seen)) {
    watched_keys_.end_transaction(session);
    output_.answer(session, [](resp::Writer& reply) { reply.null_array(); });
    return true;
  }
  const std::array<std::string_view, 4> arguments{name, seen, transaction.commands, kLacksMemory};
  // Scripts that may write are tried as reads, so that an endless one can be killed.
  const bool tries = transaction.scripts && !transaction.local && Pipeline::fits(encoded_size({}, arguments));
  // A read that lacks memory is repeated or refused after it has run, which is too late for a change of its connection.
  const bool needs_entry = transaction.local && transaction.returns_values &&
                           transaction.reply_bytes >= resp::Writer::kBlockBytes &&
                           queues_node_change(transaction.commands);
  if (transaction.writes || needs_entry || (transaction.scripts && !tries)) {
    if (transaction.scripts && min_replicas_.refuses(session)) {
      return refusals_.refuse(session, &command, MinReplicas::kError);
    }
    if (transaction.scripts) group_.make_room();
    const std::size_t count = transaction.scripts && group_.lacks_memory() ? 4 : 3;
    if (!writes_.propose(session, CommandId::kTransaction, command, std::span(arguments).first(count))) return false;
  } else if (const Arguments read = std::span(arguments).first(3); writes_.logs_read(session, command, read)) {
    if (!writes_.propose_read(session, CommandId::kTransaction, command, read)) return false;
  } else if (transaction.new_script && !session.pending.empty()) {  // only the oldest request can wait for a log entry
    session.hold(Hold::kOrder);
    return false;
  } else {
    reads_.add(session, command, std::span(arguments).first(3), tries, /*awaits_entry=*/transaction.new_script);
  }
  // Later requests must see the database, user, protocol and subscriptions that the transaction sets.
  if (transaction.changes_session && !session.pending.empty()) session.hold(Hold::kOrder);
  watched_keys_.end_transaction(session);
  return true;
}

}  // namespace redraft::replica
