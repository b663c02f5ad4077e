#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// Error replies of the CLUSTER subcommands that both the command's handler and the shards' control plane give.

namespace redraft::replica {

inline constexpr std::string_view kMembersAreRafts =
    "ERR Cluster members are decided by Raft: every node replicates from the elected leader. Use CLUSTER FORGET to "
    "remove a node";
inline constexpr std::string_view kShardsNotSupported = "ERR Not all nodes know shards yet";

[[nodiscard]] inline std::string slot_is_busy(std::uint32_t slot) {
  return "ERR Slot " + std::to_string(slot) + " is already busy";
}

}  // namespace redraft::replica
