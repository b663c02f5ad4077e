#pragma once

#include <cstdint>
#include <optional>

#include "server/replica/cluster_id.h"
#include "server/replica/host.h"

// The id of a group that bootstraps itself records when and at which peer port that happened, so every member knows it
// for good. The ids of recovered and restored groups, and those of releases before 0.4.0, are entirely random.

namespace redraft::replica {

[[nodiscard]] ClusterId new_group_id(Host& host, std::uint64_t wall_ms, std::uint16_t peer_port);
// Returns the Unix time in seconds of the group's bootstrap, if a node with this peer port has bootstrapped it.
[[nodiscard]] std::optional<std::uint64_t> bootstrap_time_s(const ClusterId& group, std::uint16_t peer_port);

}  // namespace redraft::replica
