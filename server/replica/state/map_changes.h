#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/state/map_records.h"

namespace redraft::store {
class Store;
}

// The log entries that change a shard's map and its place in the cluster. Each function of `map_change` returns the
// only argument of a CommandId::kShardMap command. A change whose conditions do not hold when it is applied does
// nothing, so its proposer looks at the state afterwards.

namespace redraft::replica {

namespace map_change {

// Makes a new group start without slots.
[[nodiscard]] std::string start_without_slots();
// Serves slots that home has granted at `epoch`. A group that has not met another passes 0 as `home_epoch`.
[[nodiscard]] std::string serve(const store::SlotSet& slots, std::uint32_t epoch, std::uint64_t home_epoch);
// Merges a part of the map.
[[nodiscard]] std::string learn(const MapUpdate& update);
[[nodiscard]] std::string note_met(std::string_view directive);
[[nodiscard]] std::string name_member(std::uint64_t incarnation, std::string_view name);

// Enters phase kJoining. The group must have no keys and no other shards.
[[nodiscard]] std::string begin_join(std::string_view address);
// Completes the join that began with `address`. The update contains this shard's description, with its slots.
[[nodiscard]] std::string join(std::string_view address, ShardId self, std::uint64_t hash_seed,
                               const MapUpdate& update);
// Lets a group that was recovered under a new id take its shard's place. `term_base` is added to its terms from now on,
// so that its descriptions supersede those of the lost group.
[[nodiscard]] std::string reattach(std::string_view group, std::uint64_t term_base);
// Makes a group that was restored from a backup of all shards the same shard of the new cluster `cluster`. `shards` has
// the slots of each shard in the backup. The addresses, locks and decisions of the old cluster are dropped.
[[nodiscard]] std::string restore(std::uint64_t cluster, std::string_view group,
                                  const std::map<ShardId, store::SlotSet>& shards);
// Enters phase kLeaving. The shard must have no slots, locks or decisions.
[[nodiscard]] std::string begin_leave();
// Gives up joining, or leaving if this is the cluster's last shard.
[[nodiscard]] std::string resume();

// At home: gives a group the next shard number, and the slots that it serves at `epoch`. A group that has not met
// another first becomes shard 1 of a new cluster with the id `cluster`.
[[nodiscard]] std::string admit(const ShardDescription& group, std::uint32_t epoch, std::uint64_t cluster,
                                std::string_view own_group);
// At home: records that `shard` owns slots that were unassigned.
[[nodiscard]] std::string assign(ShardId shard, const store::SlotSet& slots, std::uint32_t epoch);

}  // namespace map_change

// Applies a CommandId::kShardMap command of the entry at `index`.
void apply_map_change(store::Store& store, std::uint64_t index, std::span<const std::string_view> arguments);

}  // namespace redraft::replica
