#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/state/shards/map_records.h"

namespace redraft::store {
class Store;
}

// The log entries that change a shard's map and its place in the cluster. A change whose conditions do not hold when it
// is applied does nothing, so its proposer looks at the state afterwards. `kNumber` is stored in the log.

namespace redraft::replica {

// The place that the other shards have confirmed for a copy of a lost shard.
struct Placement {
  ShardId shard = store::kNoShard;  // a new number if the original was removed
  std::vector<SlotRun> runs = {};   // the copy's new slot table; empty if it keeps its own
  std::set<ShardId> silent = {};    // the shards that have not answered
  std::uint64_t token = 0;          // the highest fencing token of the others
  // These two are from the last description of the original.
  std::uint64_t last_job = 0;
  store::SlotSet moving = {};

  void fields(auto& codec) { codec(store::at_most(shard, kShardIdMax), runs, silent, token, last_job, moving); }
  [[nodiscard]] bool well_formed() const { return shard != store::kNoShard && are_ascending(runs); }
};

namespace map_change {

// Makes a new group start without slots.
struct StartWithoutSlots {
  static constexpr std::uint8_t kNumber = 1;
};

// Serves slots that home has granted at `epoch`. A group that has not met another passes 0 as `home_epoch`.
struct Serve {
  static constexpr std::uint8_t kNumber = 2;
  store::SlotSet slots;
  std::uint32_t epoch = 0;
  std::uint64_t home_epoch = 0;
  void fields(auto& codec) { codec(slots, epoch, home_epoch); }
};

// Merges a part of the map.
struct Learn {
  static constexpr std::uint8_t kNumber = 3;
  MapUpdate update;
  void fields(auto& codec) { codec(update); }
};

struct NoteMet {
  static constexpr std::uint8_t kNumber = 4;
  std::string_view directive;
  void fields(auto& codec) { codec(directive); }
};

struct NameMember {
  static constexpr std::uint8_t kNumber = 5;
  std::uint64_t incarnation = 0;
  std::string_view name;
  void fields(auto& codec) { codec(incarnation, name); }
  [[nodiscard]] bool well_formed() const { return is_node_name(name); }
};

// Enters phase kJoining. The group must have no keys and no other shards.
struct BeginJoin {
  static constexpr std::uint8_t kNumber = 6;
  std::string_view address;
  void fields(auto& codec) { codec(address); }
};

// Completes the join that began with `address`. The update contains this shard's description, with its slots.
struct Join {
  static constexpr std::uint8_t kNumber = 7;
  std::string_view address;
  ShardId self = store::kNoShard;
  std::uint64_t hash_seed = 0;
  MapUpdate update;
  void fields(auto& codec) { codec(address, store::at_most(self, kShardIdMax), hash_seed, update); }
};

// Enters phase kLeaving. The shard must have no slots, locks or decisions.
struct BeginLeave {
  static constexpr std::uint8_t kNumber = 8;
};

// Gives up joining, or leaving if this is the cluster's last shard.
struct Resume {
  static constexpr std::uint8_t kNumber = 9;
};

// At home: gives a group the next shard number, and the slots that it serves at `epoch`. A group that has not met
// another first becomes shard 1 of a new cluster with the id `cluster`.
struct Admit {
  static constexpr std::uint8_t kNumber = 10;
  ShardDescription group;
  std::uint32_t epoch = 0;
  std::uint64_t cluster = 0;
  std::string_view own_group;
  void fields(auto& codec) { codec(group, epoch, cluster, own_group); }
};

// At home: records that `shard` owns slots that were unassigned.
struct Assign {
  static constexpr std::uint8_t kNumber = 11;
  ShardId shard = store::kNoShard;
  store::SlotSet slots;
  std::uint32_t epoch = 0;
  void fields(auto& codec) { codec(store::at_most(shard, kShardIdMax), slots, epoch); }
};

// Lets a group that was recovered under a new id take its shard's place. `term_base` is added to its terms from now on,
// so that its descriptions supersede those of the lost group.
struct Reattach {
  static constexpr std::uint8_t kNumber = 12;
  std::string_view group;
  std::uint64_t term_base = 0;
  void fields(auto& codec) { codec(group, term_base); }
};

// Makes a group that was restored from a backup of all shards the same shard of the new cluster `cluster`. `shards` has
// the slots of each shard in the backup. The addresses, locks and decisions of the old cluster are dropped.
struct Restore {
  static constexpr std::uint8_t kNumber = 13;
  std::uint64_t cluster = 0;
  std::string_view group;
  std::map<ShardId, store::SlotSet> shards;
  void fields(auto& codec) { codec(cluster, group, shards); }
  [[nodiscard]] bool well_formed() const {
    return cluster != 0 && !shards.empty() && shards.rbegin()->first <= kShardIdMax;
  }
};

// The form of Reattach for kReconciledCopies, which also brings the copy's slots in line with the cluster. It drops the
// keys of the slots that others own now, and serves those that have arrived since without their keys.
struct Reconcile {
  static constexpr std::uint8_t kNumber = 20;
  std::string_view group;
  std::uint64_t term_base = 0;
  Placement placement;
  MapUpdate update;
  std::uint64_t wall_ms = 0;  // CLIENT ONCE ids from before this time may have been used in the lost entries
  void fields(auto& codec) { codec(group, term_base, placement, update, wall_ms); }
};

}  // namespace map_change

// Returns the only argument of a CommandId::kShardMap command.
template <class Change>
[[nodiscard]] std::string encode_map_change(const Change& change) {
  return store::encode(Change::kNumber, change);
}

// Applies a CommandId::kShardMap command of the entry at `index`. If it has dropped or added keys, returns the slots
// that are no longer served.
std::optional<store::SlotSet> apply_map_change(store::Store& store, std::uint64_t index,
                                               std::span<const std::string_view> arguments);

}  // namespace redraft::replica
