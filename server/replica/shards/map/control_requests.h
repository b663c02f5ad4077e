#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "raft/membership.h"
#include "server/replica/shards/link/shard_calls.h"

// The requests by which shards and nodes join and leave and slots are assigned, and their results
// (docs/internals/shard-map.md). Every request is idempotent: its handler takes the next step that the replicated state
// calls for, and answers kRetry until the goal is reached.

namespace redraft::replica::control {

// The result is the id of the other group.
struct Meet {
  static constexpr RequestId kId{ShardChannel::kMembership, 1};
  enum class Cause : std::uint8_t {
    kCommand = 0,
    kDirective = 1,
    kInvitation = 2,  // the other group has decided that this one joins
  };
  std::string address;
  Cause cause = Cause::kCommand;
  void fields(auto& codec) { codec(address, store::at_most(cause, Cause::kInvitation)); }
};

// The result is a Standing.
struct Inquire {
  static constexpr RequestId kId{ShardChannel::kMembership, 2};
  std::string asker;  // the id of a group, or empty
  void fields(auto& codec) { codec(asker); }
};

// The facts by which two groups decide which of them joins the other.
struct Standing {
  std::string group;
  std::uint64_t cluster = 0;  // 0 if the group is not a shard, or no longer
  bool left = false;
  bool may_join = false;  // it has neither keys nor other shards
  bool knows_asker = false;
  bool awaits_shards = false;  // it was restored, and has not met all other shards of its backup
  bool copied = false;
  store::SlotSet served;
  store::SlotSet assigned;  // to any shard of its cluster
  std::string obstacle;     // the error reply if it cannot be part of a sharded cluster
  void fields(auto& codec) {
    codec(group, cluster, left, may_join, knows_asker, awaits_shards, copied, served, assigned, obstacle);
  }
  [[nodiscard]] bool well_formed() const { return obstacle.find_first_of("\r\n") == std::string::npos; }
};

// The result is a Welcome.
struct Join {
  static constexpr RequestId kId{ShardChannel::kMembership, 3};
  bool forwarded = false;  // another shard has passed it on to home
  ShardDescription group;
  void fields(auto& codec) { codec(forwarded, group); }
};

struct Welcome {
  ShardId shard = store::kNoShard;
  std::uint64_t hash_seed = 0;
  MapUpdate map;
  std::string catalog;
  void fields(auto& codec) { codec(store::at_most(shard, kShardIdMax), hash_seed, map, catalog); }
};

// For the shard that is to serve the slots.
struct AddSlots {
  static constexpr RequestId kId{ShardChannel::kMembership, 4};
  store::SlotSet slots;
  void fields(auto& codec) { codec(slots); }
  [[nodiscard]] bool well_formed() const { return !slots.empty(); }
};

// For home. The result is a Grant.
struct Assign {
  static constexpr RequestId kId{ShardChannel::kMembership, 5};
  ShardId shard = store::kNoShard;
  store::SlotSet slots;
  void fields(auto& codec) { codec(store::at_most(shard, kShardIdMax), slots); }
  [[nodiscard]] bool well_formed() const { return shard != store::kNoShard; }
};

struct Grant {
  std::uint32_t epoch = 0;
  std::uint64_t home_epoch = 0;
  void fields(auto& codec) { codec(epoch, home_epoch); }
};

// Asks what a shard knows of some slots. The result is an Inspection.
struct Inspect {
  static constexpr RequestId kId{ShardChannel::kMembership, 6};
  ClusterRecord cluster;
  store::SlotSet slots;
  void fields(auto& codec) { codec(cluster, slots); }
};

struct Inspection {
  std::vector<SlotRun> runs;
  void fields(auto& codec) { codec(runs); }
  [[nodiscard]] bool well_formed() const { return are_ascending(runs); }
};

struct Leave {
  static constexpr RequestId kId{ShardChannel::kMembership, 7};
  bool last_member = false;  // the only member is moving to another shard
  void fields(auto& codec) { codec(store::if_set(last_member)); }
};

// For home, or for the shard that is to succeed a lost home. The result is the ClusterRecord afterwards.
struct Remove {
  static constexpr RequestId kId{ShardChannel::kMembership, 8};
  ShardId shard = store::kNoShard;
  bool lost = false;
  void fields(auto& codec) { codec(store::at_most(shard, kShardIdMax), store::if_set(lost)); }
  [[nodiscard]] bool well_formed() const { return shard != store::kNoShard; }
};

// From a home that leaves, to its successor. The result is the ClusterRecord afterwards.
struct TakeHome {
  static constexpr RequestId kId{ShardChannel::kMembership, 9};
  MapUpdate map;
  std::string catalog;
  void fields(auto& codec) { codec(map, catalog); }
};

struct ChangeMembers {
  static constexpr RequestId kId{ShardChannel::kMembership, 10};
  raft::MemberChangeKind kind = raft::MemberChangeKind::kRemove;
  bool force = false;
  std::vector<std::string> names;
  void fields(auto& codec) {
    codec(store::at_most(kind, raft::MemberChangeKind::kRemove), force, store::until_end(names));
  }
  [[nodiscard]] bool well_formed() const {
    return kind != raft::MemberChangeKind::kAdd && std::ranges::all_of(names, is_node_name);
  }
};

// From a node that moves to another shard. Without `only_check`, the result is a Learner.
struct AddLearner {
  static constexpr RequestId kId{ShardChannel::kMembership, 11};
  bool only_check = false;
  std::string name;
  std::uint64_t incarnation = 0;
  std::string address;
  std::string hostname;
  ClusterRecord cluster;
  void fields(auto& codec) { codec(only_check, name, incarnation, address, hostname, cluster); }
  [[nodiscard]] bool well_formed() const { return is_node_name(name) && incarnation != 0; }
};

struct Learner {
  std::uint64_t node = 0;
  ShardDescription shard;
  void fields(auto& codec) { codec(node, shard); }
};

// The map, slots and unfinished attempts of a copy of a lost shard, which another shard checks before the copy may
// replace the lost one. Request 12 of this channel was this record alone, and its number is not used again.
struct ConfirmLoss {
  ShardId shard = store::kNoShard;
  MapUpdate map;
  std::vector<SlotRun> runs;
  // The attempts for which the copy has a lock or a decision, with the slots that it has imported completely.
  std::map<store::AttemptId, store::SlotSet> attempts;
  void fields(auto& codec) { codec(store::at_most(shard, kShardIdMax), map, runs, store::until_end(attempts)); }
  [[nodiscard]] bool well_formed() const { return are_ascending(runs); }
};

struct Confirmation {
  std::uint64_t lost_term = 0;  // the last known term of the lost shard
  MapUpdate map;                // has no shards if the witness is a copy too
  std::string catalog;
  void fields(auto& codec) { codec(lost_term, map, catalog); }
};

// From a copy to the witness. The copy's slots may differ from those that the shard owns now. The result is a
// Reclaimed.
struct Reclaim {
  static constexpr RequestId kId{ShardChannel::kMembership, 14};
  ShardDescription group;
  ConfirmLoss copy;
  void fields(auto& codec) { codec(group, copy); }
};

struct Reclaimed {
  Confirmation confirmation;
  Placement placement;
  void fields(auto& codec) { codec(confirmation, placement); }
};

// From the witness of a loss to every shard. The result is a Holdings.
struct ListHoldings {
  static constexpr RequestId kId{ShardChannel::kMembership, 15};
  ClusterRecord cluster;
  void fields(auto& codec) { codec(cluster); }
};

struct Holdings {
  std::vector<SlotRun> runs;
  std::map<store::AttemptId, store::SlotSet> imports = {};  // those that are complete, and wait for their decision
  std::uint64_t token = 0;
  void fields(auto& codec) { codec(runs, imports, token); }
  [[nodiscard]] bool well_formed() const { return are_ascending(runs); }
};

// Between the restored shards of one backup. The result is the receiver's MapUpdate.
struct Introduce {
  static constexpr RequestId kId{ShardChannel::kMembership, 13};
  MapUpdate map;
  void fields(auto& codec) { codec(map); }
};

}  // namespace redraft::replica::control
