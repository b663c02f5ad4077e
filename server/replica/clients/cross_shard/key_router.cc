#include "server/replica/clients/cross_shard/key_router.h"

#include <algorithm>

#include "base/planted.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/clients/cross_shard/all_shards.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

// A proxy can repeat a transaction at another shard only up to 16 MiB of RESP, so a long one is coordinated here.
constexpr std::size_t kMovableTransactionMax = std::size_t{2} << 20;

constexpr std::string_view kNotJoinedError = "CLUSTERDOWN The shard of this node has not joined its cluster yet";

namespace {

// Returns true for a command without keys whose client expects it to act on the whole cluster.
bool speaks_for_cluster(const Session& session, const Command& command, KeyRouter::Arguments arguments) {
  if ((command.categories & commands::kSearchCategory) != 0) return true;
  if (!session.proxy.active || command.id == CommandId::kClientOnce) return false;
  const bool changes_catalog = command.id == CommandId::kAclSetuser || command.id == CommandId::kAclDeluser ||
                               command.id == CommandId::kAclLoad || command.id == CommandId::kConfigSet;
  // The group may have changed its place since the commands were queued.
  if (command.id == CommandId::kExec) return reach_of_queued(session.transaction.commands) != ShardScope::kOneShard;
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  return changes_catalog || (command.where != commands::Where::kLocal && positions.empty());
}

}  // namespace

KeyRouter::KeyRouter(const ClientServices& services, Redirects& redirects, WatchedKeys& watched_keys,
                     Idempotency& idempotency, Refusals& refusals, ShardGate& gate, CrossShardCommands& cross_shard)
    : ClientComponent(services),
      redirects_(redirects),
      watched_keys_(watched_keys),
      idempotency_(idempotency),
      refusals_(refusals),
      gate_(gate),
      cross_shard_(cross_shard) {}

// A group that has left its cluster, or has yet to join it, counts no other shards. It must not answer for them.
std::string_view KeyRouter::outsider_error(const Session& session, const Command& command, Arguments arguments) const {
  const store::ShardState& shards = state_.store()->shards();
  if (shards.several) return {};
  if (commands::is_removed_shard(shards)) {
    const bool changes_users = command.id == CommandId::kAclSetuser || command.id == CommandId::kAclDeluser;
    return changes_users || speaks_for_cluster(session, command, arguments) ? commands::kRemovedShardError
                                                                            : std::string_view();
  }
  const bool waits_to_join = shards.phase == store::ShardState::Phase::kJoining ||
                             (shards.slots.served().empty() && !settings_.values().meet.empty());
  if (!waits_to_join) return {};
  const bool is_refused = command.id == CommandId::kClusterRebalance || speaks_for_cluster(session, command, arguments);
  return is_refused ? kNotJoinedError : std::string_view();
}

bool KeyRouter::runs_elsewhere(const Session& session, const Command& command, Arguments arguments) {
  if (state_.store() == nullptr || !state_.store()->shards().several || !session.watched.empty()) return false;
  const bool is_exec = command.id == CommandId::kExec;
  const Transaction& transaction = session.transaction;
  if (is_exec ? transaction.commands.size() > kMovableTransactionMax : transaction.open && transaction.has_key) {
    return false;
  }
  collect_keys(session, command, arguments);
  return keys_.first() != nullptr && !state_.store()->shards().slots.serves(keys_.first()->slot);
}

bool KeyRouter::admits_run(Session& session) {
  session.proxy.sharded = session.proxy.active && state_.store()->shards().several;
  return !session.proxy.misrouted && gate_.admits_run(session) && !cross_shard_.in_progress(session);
}

std::optional<bool> KeyRouter::route(Session& session, const Command& command, Arguments arguments) {
  session.proxy.sharded = session.proxy.active && state_.store()->shards().several;
  if (const std::string_view why = outsider_error(session, command, arguments); !why.empty()) {
    return refusals_.refuse(session, &command, why);
  }
  if (gate_.hold_behind_reads(session)) return false;
  const store::SlotTable& slots = state_.store()->shards().slots;
  Transaction& transaction = session.transaction;
  const bool is_exec = command.id == CommandId::kExec;
  if (is_exec ? !transaction.open || transaction.aborted : command.id == CommandId::kWatch && transaction.open) {
    return std::nullopt;  // an error
  }
  if (command.id == CommandId::kSunsubscribe) return std::nullopt;
  const bool all_shards = cross_shard_.means_all_shards(session, command, arguments);
  const bool uses_data =
      command.where == commands::Where::kLeader || is_exec || command.id == CommandId::kWatch || all_shards;
  // The proxy keeps shard channels with all other channels, and moves a transaction to its shard at EXEC.
  if (session.proxy.active && (!uses_data || (transaction.open && !is_exec))) return std::nullopt;
  collect_keys(session, command, arguments);
  const RequestKeys::Key* const first = keys_.first();
  if (session.proxy.misrouted) return refuse_after_misrouted(session, command);
  if (transaction.open && !is_exec) {
    if (first == nullptr || transaction.has_key || !session.watched.empty()) return std::nullopt;
    // A slot that is about to arrive is locked. EXEC will wait for it.
    const bool is_foreign = !slots.serves(first->slot) && !state_.store()->shards().locks.blocks_part_of(first->slot);
    transaction.has_key = !is_foreign;
    return is_foreign ? std::optional(redirect(session, command, first->slot)) : std::nullopt;
  }
  if (all_shards) return cross_shard_.dispatch(session, command, arguments, keys_);
  if (uses_data) return route_data(session, command, arguments);

  // Shard channels
  if (!keys_.any_foreign(slots)) return std::nullopt;
  if (!slots.serves(first->slot)) return redirect(session, command, first->slot);
  return refusals_.refuse(session, &command, "CROSSSLOT Keys in request don't hash to the same slot");
}

void KeyRouter::collect_keys(const Session& session, const Command& command, Arguments arguments) {
  keys_.clear();
  if (command.id != CommandId::kExec) {
    keys_.add_command(command, arguments);
    const ProxyLink* const link = session.proxy.link.get();
    if (link == nullptr || link->prepared_request != session.command_number) return;
    for (const std::string& key : link->undeclared_keys) keys_.add_key(key);
    return;
  }
  keys_.add_queued(session.transaction.commands);
  for (const Watched& watched : session.watched) {
    if (watched.shard == store::kNoShard) keys_.add_watched_key(watched.key);
  }
}

std::optional<bool> KeyRouter::route_data(Session& session, const Command& command, Arguments arguments) {
  const store::ShardState& shards = state_.store()->shards();
  if (group_.leading() && cross_shard_.in_progress(session)) return continue_cross_shard(session, command, arguments);
  const bool is_exec = command.id == CommandId::kExec;
  const auto is_elsewhere = [](const Watched& watched) { return watched.shard != store::kNoShard; };
  const bool watches_elsewhere = is_exec && std::ranges::any_of(session.watched, is_elsewhere);
  const RequestKeys::Key* const first = keys_.first();
  // A request without keys runs where it arrives, and involves the shard that keeps its CLIENT ONCE id.
  const bool has_only_id = first == nullptr && shards.several && key_of_id(session, command, keys_);
  if (!watches_elsewhere && !has_only_id && !keys_.any_foreign(shards.slots)) return pass_gate(session, command);

  const bool is_long = is_exec && session.proxy.sharded && session.transaction.commands.size() > kMovableTransactionMax;
  const bool is_chosen =
      is_long || has_only_id || ((is_exec || command.id == CommandId::kWatch) && !session.watched.empty());
  if (!is_chosen && !shards.slots.serves(first->slot)) {
    if (shards.locks.blocks_part_of(first->slot)) return pass_gate(session, command);
    return redirect(session, command, first->slot);
  }
  if (!group_.leading()) {
    // The usual path redirects EXEC and WATCH. It would run a read here after READONLY.
    if (is_exec || command.id == CommandId::kWatch) return std::nullopt;
    return redirects_.redirect_or_hold(session, command, arguments);
  }
  if (!session.idempotency_key.empty() && idempotency_.has_run(session) && !command.is(commands::kReadonly) &&
      !idempotency_.awaits_reply(session)) {
    return answer_locked(session, command);  // which repeats the stored reply instead
  }
  return cross_shard_.dispatch(session, command, arguments, keys_);
}

// A blocked request stays here when its keys move, unless it has a CLIENT ONCE id. A retry looks for that id at the
// shard of the first key, and may have used it while this request was waiting. A leaving shard keeps no request,
// because the other shards will stop answering it.
bool KeyRouter::continue_cross_shard(Session& session, const Command& command, Arguments arguments) {
  if (!session.idempotency_key.empty() && !command.is(commands::kReadonly) &&
      cross_shard_.waits().in_progress(session)) {
    if (idempotency_.has_run(session)) return answer_locked(session, command);  // which repeats the stored reply
    const std::uint32_t slot = keys_.first()->slot;
    if (!state_.store()->shards().slots.serves(slot)) return redirect(session, command, slot);
  }
  if (state_.store()->shards().phase == store::ShardState::Phase::kLeaving && cross_shard_.waits().is_idle(session)) {
    return redirect(session, command, keys_.first()->slot);
  }
  return cross_shard_.dispatch(session, command, arguments, keys_);
}

std::optional<bool> KeyRouter::pass_gate(Session& session, const Command& command) {
  const bool may_meet_lock = !keys_.keys().empty() || keys_.uses_all_keys() || keys_.calls_functions();
  if (!may_meet_lock && !gate_.pauses_writes()) return std::nullopt;
  if (planted::is(planted::Bug::kReadOfLockedKey) && command.is(commands::kReadonly)) return std::nullopt;
  const ShardGate::Passage passage = gate_.admit(session, command, keys_);
  if (passage == ShardGate::Passage::kWait) return false;
  if (passage != ShardGate::Passage::kTimedOut) return std::nullopt;
  return answer_locked(session, command);
}

bool KeyRouter::answer_locked(Session& session, const Command& command) {
  if (command.id == CommandId::kExec) watched_keys_.end_transaction(session);
  refusals_.answer_error(session, command, kLockedError);
  return true;
}

// The proxy sends the request again once it has passed the misrouted one to its shard.
bool KeyRouter::refuse_after_misrouted(Session& session, const Command& command) {
  if (command.id == CommandId::kExec) watched_keys_.end_transaction(session);
  session.consume_caching();
  output_.answer(session, Redirects::write_after_misrouted);
  return true;
}

// A single command with a CLIENT ONCE id gets -INDOUBT, because its client would follow a redirect without sending the
// id. A client repeats a redirected transaction as a whole.
bool KeyRouter::redirect(Session& session, const Command& command, std::uint32_t slot) {
  const bool has_id = !session.idempotency_key.empty() && !session.idempotency_key.refused() &&
                      !command.is(commands::kReadonly) && !session.transaction.open && !session.proxy.active;
  session.consume_caching();
  if (command.id == CommandId::kExec) watched_keys_.end_transaction(session);
  if (session.transaction.open) session.transaction.aborted = true;
  output_.answer(session, [&](resp::Writer& reply) {
    has_id ? reply.error(Redirects::kRetryWithId) : redirects_.redirect_to_slot(session, slot, reply);
  });
  return true;
}

}  // namespace redraft::replica
