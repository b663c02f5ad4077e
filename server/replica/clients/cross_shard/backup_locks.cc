#include "server/replica/clients/cross_shard/backup_locks.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "server/commands/acl.h"
#include "server/commands/command.h"
#include "server/replica/shards/commit/commit_protocol.h"
#include "server/replica/shards/commit/whole_shards.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kBackupLockMax_us = 1'000'000;
// After each `prepare`, this node begins no snapshot of its own for this long.
constexpr std::uint64_t kBackupPrepared_us = 2'000'000;

}  // namespace

BackupLocks::BackupLocks(const ClientServices& services, const local::Actions& actions, CommitProtocol& protocol)
    : ClientComponent(services), actions_(actions), protocol_(protocol) {}

void BackupLocks::serve(const Session& session, std::string_view step, resp::Writer& reply) {
  const store::Store* const store = group_.state().store();
  if (store == nullptr) return reply.error("TRYAGAIN This node is loading its data");
  if (!store->shards().several) return reply.error("ERR This node does not belong to a cluster with several shards");
  if (step == "list") return list_leaders(session, reply);
  if (step != "lock" && step != "prepare") return reply.error("ERR The step must be list, prepare or lock");
  if (!may_sync(session)) {
    return reply.error(fmt::format("NOPERM User {} has no permissions to run the 'sync' command", session.user));
  }
  step == "lock" ? lock(session.id(), reply) : prepare(reply);
}

// Only a user who may take a backup may pause the clients and the snapshots for one.
bool BackupLocks::may_sync(const Session& session) const {
  if (!session.login.restricted) return true;
  constexpr std::array<std::string_view, 1> kRequest{"sync"};
  const commands::AclUser* const user = actions_.users().find(session.login.user_id);
  return user != nullptr && commands::check_acl(*user, *commands::find_command(kRequest), kRequest,
                                                group_.state().acl_databases(session.db))
                                .ok();
}

void BackupLocks::prepare(resp::Writer& reply) {
  if (!group_.disk_full()) {
    prepared_until_us_ = now_.monotonic_us + kBackupPrepared_us;
    group_.snapshots().postpone_until(prepared_until_us_);
  }
  reply.integer(group_.snapshots().taking() ? 0 : 1);
}

// Leaves out the silent shards without slots. Followers have no routes to other shards, but they know the reports.
std::vector<ShardId> BackupLocks::shards_to_save() const {
  const std::vector<ShardId> all = protocol_.network().shards();
  const local::ClusterLayout layout = actions_.layout(actions_.view());
  if (layout.shards.size() != all.size()) return all;
  std::map<ShardId, store::SlotSet> owned = protocol_.network().slots_by_owner();
  std::vector<ShardId> shards;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!owned[all[i]].empty() || layout.shards[i].health == ShardHealth::kUp) shards.push_back(all[i]);
  }
  return shards;
}

void BackupLocks::list_leaders(const Session& session, resp::Writer& reply) const {
  const store::ShardState& state = group_.state().store()->shards();
  if (const std::string_view awaited = first_awaited_shard(state); !awaited.empty()) {
    return reply.error(fmt::format("ERR The restore of this cluster is incomplete: shard {} has not met it", awaited));
  }
  if (protocol_.network().shards().size() < 2) return reply.error("TRYAGAIN This node knows no other shard yet");
  std::vector<std::pair<ShardId, ShardNetwork::Endpoint>> leaders;
  for (const ShardId shard : shards_to_save()) {
    std::optional<ShardNetwork::Endpoint> leader = protocol_.network().leader_of(shard);
    if (!leader) return reply.error(fmt::format("TRYAGAIN Shard {} has no leader", shard));
    leaders.emplace_back(shard, std::move(*leader));
  }
  const bool prefers_hostname = *settings_.find("cluster-preferred-endpoint-type") == "hostname";
  reply.array(leaders.size());
  for (const auto& [shard, leader] : leaders) {
    reply.array(3);
    reply.integer(shard);
    reply.bulk(prefers_hostname && !leader.hostname.empty() ? leader.hostname : leader.host);
    reply.integer(session.client_uses_tls() && leader.tls_port != 0 ? leader.tls_port : leader.port);
  }
}

// The tool repeats this step while the reply is an empty array. The last reply has each shard's number and the index of
// its lock.
void BackupLocks::lock(SessionId session, resp::Writer& reply) {
  if (!protocol_.serving()) return reply.error("TRYAGAIN This node does not lead its shard");
  Attempts& attempts = protocol_.attempts();
  if (!held_.contains(session)) {
    Attempts::Requests requests = shard_locks(shards_to_save(), LockScope::kWholeShard);
    for (auto& [shard, request] : requests) request.last = true;
    held_[session].attempt = attempts.begin(kNoSession, std::move(requests));
  }
  const Attempts::Attempt& attempt = attempts.at(held_[session].attempt);
  if (attempt.state == Attempts::State::kAsking) return reply.array(0);
  if (attempt.state != Attempts::State::kAnswered) {
    const auto is_missing = [](const auto& part) { return part.second.sent && !part.second.answer; };
    const auto missing = std::ranges::find_if(attempt.parts, is_missing);
    reply.error(missing == attempt.parts.end()
                    ? "TRYAGAIN This node no longer leads its shard"
                    : fmt::format("TRYAGAIN Shard {} has not granted its lock", missing->first));
    return release(session);
  }
  reply.array(2 * attempt.parts.size());
  for (const auto& [shard, part] : attempt.parts) {
    reply.integer(shard);
    reply.integer(static_cast<std::int64_t>(part.answer->index));
  }
}

void BackupLocks::release(SessionId session) {
  if (const auto held = held_.extract(session)) protocol_.attempts().end(held.mapped().attempt);
}

// A failed attempt is kept as long as a successful one, so that the tool's next step learns of the failure.
void BackupLocks::turn() {
  // A full disk needs its snapshot at once, because only that lets the node compact its log.
  if (now_.monotonic_us < prepared_until_us_ && group_.disk_full()) {
    prepared_until_us_ = 0;
    group_.snapshots().postpone_until(now_.monotonic_us);
  }
  std::vector<SessionId> overdue;
  for (auto& [session, held] : held_) {
    if (protocol_.attempts().at(held.attempt).state == Attempts::State::kAsking) continue;
    if (held.until_us == 0) held.until_us = now_.monotonic_us + kBackupLockMax_us;
    if (now_.monotonic_us >= held.until_us) overdue.push_back(session);
  }
  for (const SessionId session : overdue) release(session);
}

// The lock does not cover slots that have arrived after it.
bool BackupLocks::is_locked_at(std::uint64_t index) const {
  const store::ShardState& state = group_.state().store()->shards();
  return std::ranges::any_of(state.locks.all(), [&](const auto& held) {
    const store::Lock& lock = held.second;
    return lock.index == index && !lock.is_import() && lock.slots == state.slots.served();
  });
}

void BackupLocks::describe_shard(resp::Writer& reply) const {
  const store::ShardState& state = group_.state().store()->shards();
  store::SlotSet assigned;
  for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
    if (state.slots.serves(slot) || state.slots.at(slot).owner != store::kNoShard) assigned.add(slot);
  }
  reply.array(3);
  reply.integer(state.self);
  reply.bulk(state.slots.served().text());
  reply.bulk(assigned.text());
}

}  // namespace redraft::replica
