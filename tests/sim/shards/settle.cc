#include "tests/sim/shards/settle.h"

#include "raft/raft.h"
#include "server/store/store.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kSettleLimit_us = 60'000'000;

// Returns what a node's state still has to finish, if anything.
Verdict unfinished_work(const store::Store& store) {
  const store::ShardState& state = store.shards();
  if (!state.locks.empty()) {
    const auto& [id, lock] = *state.locks.all().begin();
    return "has a lock of shard " + std::to_string(id.shard) + " from entry " + std::to_string(lock.index);
  }
  if (!state.decisions.empty()) return "has a decision";
  if (!state.postponed_keys.empty()) return "has postponed blocked clients";
  if (!state.moving_slots().empty()) return "has a running job for " + state.moving_slots().text();
  return std::nullopt;
}

Verdict unsettled(const Shard& shard) {
  Node* leader = shard.leader();
  if (leader == nullptr) return shard.name() + " has no leader";
  for (const auto& node : shard.nodes()) {
    const std::string name = "node " + std::to_string(node->id()) + " ";
    const raft::Raft* raft = node->up() ? node->replica().raft() : nullptr;
    if (raft == nullptr || raft->applied_index() != leader->replica().raft()->last_index()) return name + "is behind";
    if (const Verdict work = unfinished_work(*node->replica().store())) return name + *work;
  }
  return std::nullopt;
}

// Requires that every shard has a leader.
Verdict disagreeing_map(const Cluster& cluster) {
  std::uint32_t served = 0;
  for (const auto& owner : cluster.shards()) served += owner->newest().served.count();
  if (served != store::kSlotCount) return "the shards serve " + std::to_string(served) + " slots";
  for (const auto& shard : cluster.shards()) {
    for (const auto& owner : cluster.shards()) {
      if (shard->retired() || owner == shard) continue;
      const store::SlotTable& table = shard->leader()->replica().store()->shards().slots;
      for (const std::uint32_t slot : owner->newest().served.slots()) {
        if (table.active() && table.at(slot).owner == owner->newest().id) continue;
        return shard->name() + " does not know that " + owner->name() + " serves slot " + std::to_string(slot);
      }
    }
  }
  return std::nullopt;
}

}  // namespace

void settle(Cluster& cluster) {
  Verdict obstacle;
  const auto settled = [&] {
    for (const auto& shard : cluster.shards()) {
      obstacle = shard->retired() ? Verdict() : unsettled(*shard);
      if (obstacle) return false;
    }
    obstacle = disagreeing_map(cluster);
    return !obstacle;
  };
  if (cluster.run_until(kSettleLimit_us, settled)) return;
  cluster.fail("a minute after the last fault, " + obstacle.value_or(""));
}

}  // namespace redraft::sim::shards
