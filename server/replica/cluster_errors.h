#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// Error replies about the cluster's members and shards that several components give or recognize.

namespace redraft::replica {

inline constexpr std::string_view kMembersAreRafts =
    "ERR Cluster members are decided by Raft: every node replicates from the elected leader. Use CLUSTER FORGET to "
    "remove a node";
inline constexpr std::string_view kGroupTooOld = "ERR The feature level of that group is too low. Upgrade it first";
// Answers a request for all data that only one shard would serve. The tools then ask every shard.
inline constexpr std::string_view kSeveralShards =
    "ERR The cluster has several shards, and this node has the keys of only one";

[[nodiscard]] inline std::string slot_is_busy(std::uint32_t slot) {
  return "ERR Slot " + std::to_string(slot) + " is already busy";
}

}  // namespace redraft::replica
