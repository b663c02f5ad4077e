#include "server/replica/shards/moves/rebalance_plan.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace redraft::replica {
namespace {

// Returns the number of slots that each shard is to have.
std::vector<std::uint32_t> slot_shares(const std::vector<WeightedShard>& shards) {
  std::uint64_t slots = 0;
  std::uint64_t weights = 0;
  for (const WeightedShard& shard : shards) {
    slots += shard.slots.count();
    weights += shard.weight;
  }
  ensure(weights > 0, "a rebalance has a shard that may have slots");
  std::vector<std::uint32_t> shares;
  std::vector<std::size_t> fractional;
  std::uint64_t left = slots;
  for (const WeightedShard& shard : shards) {
    if (slots * shard.weight % weights != 0) fractional.push_back(shares.size());
    shares.push_back(static_cast<std::uint32_t>(slots * shard.weight / weights));
    left -= shares.back();
  }
  // Rounding up saves a move where the shard already has the extra slot. Otherwise the largest fraction wins.
  const auto claim = [&](std::size_t i) {
    return std::pair(shards[i].slots.count() > shares[i], slots * shards[i].weight % weights);
  };
  std::ranges::stable_sort(fractional, [&](std::size_t a, std::size_t b) { return claim(a) > claim(b); });
  for (std::size_t i = 0; i < left; ++i) ++shares[fractional[i]];
  return shares;
}

}  // namespace

RebalancePlan plan_rebalance(const std::vector<WeightedShard>& shards) {
  const std::vector<std::uint32_t> shares = slot_shares(shards);
  std::vector<std::uint32_t> lacking;
  lacking.reserve(shards.size());
  for (std::size_t i = 0; i < shards.size(); ++i) {
    lacking.push_back(shares[i] - std::min(shares[i], shards[i].slots.count()));
  }
  RebalancePlan plan;
  std::size_t target = 0;
  for (std::size_t source = 0; source < shards.size(); ++source) {
    // A shard keeps its lowest slots.
    const std::vector<std::uint32_t> slots = shards[source].slots.slots();
    for (std::size_t i = shares[source]; i < slots.size(); ++i) {
      while (lacking[target] == 0) ++target;
      --lacking[target];
      std::vector<SlotMove>& moves = plan[shards[source].id];
      if (moves.empty() || moves.back().target != shards[target].id) moves.push_back({.target = shards[target].id});
      moves.back().slots.add(slots[i]);
    }
  }
  return plan;
}

}  // namespace redraft::replica
