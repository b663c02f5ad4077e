#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "server/admin/shards.h"

namespace redraft::admin {

using Weights = std::map<std::uint64_t, std::uint64_t>;  // by shard; 1 for a shard that is not listed

// Gives the slots that no shard owns to the shards with the greatest lack of slots, after a confirmation. Returns how
// many there were.
[[nodiscard]] Result<std::uint64_t> assign_free_slots(std::vector<Shard>& shards, Cluster& contact,
                                                      const Weights& weights, Console& console);

// Moves slots until each shard has its share, and shows the progress. Moves that are already running are waited for
// first. `contact` is the shard that gets the commands. Returns the number of slots whose moves this call started.
[[nodiscard]] Result<std::uint64_t> rebalance_slots(std::vector<Shard>& shards, Cluster& contact,
                                                    const Weights& weights, Console& console);

}  // namespace redraft::admin
