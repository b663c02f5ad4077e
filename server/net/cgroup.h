#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

namespace redraft::net {

// Returns the lowest memory limit in bytes of this process's control group and its ancestors, for cgroup v1 and v2.
// Containers and systemd's MemoryMax set such limits. The libuv of Debian 12 reads only those of v1. Tests pass another
// `root`, which stands for the root of the file system.
[[nodiscard]] std::optional<std::uint64_t> read_cgroup_memory_limit(const std::filesystem::path& root = "/");

}  // namespace redraft::net
