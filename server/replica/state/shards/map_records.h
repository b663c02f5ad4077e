#pragma once

#include <compare>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/shard_state.h"

// What a shard knows of its cluster, as it is stored in ShardState::records and sent between shards
// (docs/internals/shard-map.md).

namespace redraft::replica {

using store::ShardId;

// The names of the records. Those that end with a slash are prefixes.
namespace map_record {
inline constexpr std::string_view kAwaited = "map/awaited/";  // by number: a restored shard that has not been met yet
inline constexpr std::string_view kCluster = "map/cluster";
inline constexpr std::string_view kGroup = "map/group";         // the id of the Raft group that became this shard
inline constexpr std::string_view kJoining = "map/joining";     // the address at which this group has asked to join
inline constexpr std::string_view kMet = "map/met/";            // by the value of a `meet` directive that has succeeded
inline constexpr std::string_view kName = "map/name/";          // by incarnation: the name that a member brought along
inline constexpr std::string_view kRevision = "map/revision";   // counts the changes to these records
inline constexpr std::string_view kTermBase = "map/term-base";  // added to the Raft term of a recovered group
inline constexpr std::string_view kShard = "map/shard/";        // by number: the description of another shard
}  // namespace map_record

inline constexpr ShardId kShardIdMax = (ShardId{1} << 31U) - 1;

// Each reattachment begins a new epoch of its shard. The epoch is the leading part of the terms under which the shard
// speaks to others, so whatever orders leaders by their terms also orders the copies of a shard.
inline constexpr std::uint64_t kTermsPerEpoch = 1'000'000'000'000;
// Returns the term base with which `group` begins the epoch after that of `last_term`. Copies that begin the same epoch
// at the same time get different bases.
[[nodiscard]] std::uint64_t next_epoch_base(std::uint64_t last_term, std::string_view group);

// The facts that the home shard decides. Copies converge when they are merged in any order.
struct ClusterRecord {
  std::uint64_t id = 0;  // tells sharded clusters apart; 0 until the group has met another
  ShardId home = store::kNoShard;
  std::uint64_t home_epoch = 0;  // raised when another shard becomes home
  ShardId last_shard = store::kNoShard;
  std::set<ShardId> left = {};

  void merge(const ClusterRecord& other);
  void fields(auto& codec) {
    codec(id, store::at_most(home, kShardIdMax), home_epoch, store::at_most(last_shard, kShardIdMax), left);
  }
  [[nodiscard]] bool well_formed() const;
  friend bool operator==(const ClusterRecord&, const ClusterRecord&) = default;
};

// Consecutive slots with the same owner and epoch.
struct SlotRun {
  store::SlotSet::Range range;
  ShardId owner = store::kNoShard;
  std::uint32_t epoch = 0;

  void fields(auto& codec) { codec(range, store::at_most(owner, kShardIdMax), epoch); }
  friend bool operator==(const SlotRun&, const SlotRun&) = default;
};
// Returns what `state` knows of `slots`, in ascending order. Served slots have the owner `state.self`.
[[nodiscard]] std::vector<SlotRun> slot_runs(const store::ShardState& state, const store::SlotSet& slots);
// Returns true if each run begins after the end of the one before it.
[[nodiscard]] bool are_ascending(const std::vector<SlotRun>& runs);

// A shard as its leader describes it.
struct ShardDescription {
  // Orders the descriptions of one shard: by the leader's term, then by the leader's count.
  struct Version {
    std::uint64_t term = 0;
    std::uint64_t count = 0;

    void fields(auto& codec) { codec(term, count); }
    friend auto operator<=>(const Version&, const Version&) = default;
  };
  struct Member {
    std::uint64_t node = 0;
    std::string name;     // the 40 digits of CLUSTER NODES
    std::string address;  // host:port@peer-port
    std::string hostname;
    std::uint16_t tls_port = 0;
    bool reachable = true;  // from the leader

    void fields(auto& codec) { codec(node, name, address, hostname, tls_port, reachable); }
    // Rejects text that could break a line of CLUSTER NODES or a redirect.
    [[nodiscard]] bool well_formed() const;
    friend bool operator==(const Member&, const Member&) = default;
  };

  Version version;
  ShardId shard = store::kNoShard;
  std::string group;        // the Raft group's cluster id, as raw bytes
  std::uint32_t level = 0;  // the highest feature level that all members support
  std::uint64_t leader = 0;
  std::vector<Member> members;
  std::vector<SlotRun> served;
  store::SlotSet moving;  // the slots that its running jobs still have to move
  std::uint64_t last_job = 0;

  [[nodiscard]] const Member* find(std::uint64_t node) const;
  [[nodiscard]] const Member* find(std::string_view name) const;
  [[nodiscard]] store::SlotSet served_slots() const;
  // The version and the shard come first, so that they can be read without the rest.
  void fields(auto& codec) {
    codec(version, store::at_most(shard, kShardIdMax), group, level, leader, members, served, moving, last_job);
  }
  [[nodiscard]] bool well_formed() const;
  friend bool operator==(const ShardDescription&, const ShardDescription&) = default;
};

// A part of the map, to be merged into another shard's.
struct MapUpdate {
  ClusterRecord cluster;
  std::vector<ShardDescription> shards = {};

  void fields(auto& codec) { codec(cluster, shards); }
  [[nodiscard]] bool well_formed() const;
};

// Returns true for exactly 40 lowercase hexadecimal digits.
[[nodiscard]] bool is_node_name(std::string_view text);

// Returns true if the text may stand in a description as an address or a hostname.
[[nodiscard]] bool is_address_text(std::string_view text);

// Returns the value of a record, which is empty if there is none.
[[nodiscard]] std::string_view find_record(const store::ShardState& state, std::string_view name);
[[nodiscard]] std::string numbered_record(std::string_view prefix, std::uint64_t number);
[[nodiscard]] ClusterRecord cluster_record(const store::ShardState& state);
// Returns the number of a shard that was in the same backup as this restored one and has not met it yet, as text. It is
// empty if there is no such shard.
[[nodiscard]] std::string_view first_awaited_shard(const store::ShardState& state);
// Returns what a reattached group adds to its Raft terms, so that they exceed those of the lost one. Others return 0.
[[nodiscard]] std::uint64_t term_base(const store::ShardState& state);
// Returns kNoShard until the group has met another.
[[nodiscard]] inline ShardId home_shard(const store::ShardState& state) {
  return cluster_record(state).home;
}

}  // namespace redraft::replica
