#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "server/replica/state/shards/move_jobs.h"

namespace redraft::replica {

struct WeightedShard {
  store::ShardId id = store::kNoShard;
  std::uint32_t weight = 1;
  store::SlotSet slots = {};
};

// The moves of each shard that gives up slots.
using RebalancePlan = std::map<store::ShardId, std::vector<SlotMove>>;

// Plans the fewest moves after which each shard's number of slots is its share of all their slots, rounded up or down.
// No two shards may have the same slot, and at least one weight must be above 0.
[[nodiscard]] RebalancePlan plan_rebalance(const std::vector<WeightedShard>& shards);

}  // namespace redraft::replica
