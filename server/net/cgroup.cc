#include "server/net/cgroup.h"

#include <algorithm>
#include <fstream>
#include <string>

namespace redraft::net {

std::optional<std::uint64_t> read_cgroup_memory_limit(const std::filesystem::path& root) {
  std::optional<std::uint64_t> lowest;
  std::ifstream groups(root / "proc/self/cgroup");
  // A line is "ID:CONTROLLERS:PATH". The line of v2 lists no controllers.
  for (std::string id, controllers, path;
       std::getline(groups, id, ':') && std::getline(groups, controllers, ':') && std::getline(groups, path);) {
    const bool is_v2 = controllers.empty();
    if (!is_v2 && controllers != "memory") continue;
    const std::filesystem::path mount = root / "sys/fs/cgroup" / controllers;
    // A container may see its own group at the mount point, although the path is that of the host.
    for (auto group = std::filesystem::path(path).relative_path();; group = group.parent_path()) {
      std::ifstream file(mount / group / (is_v2 ? "memory.max" : "memory.limit_in_bytes"));
      // The file holds "max" if there is no limit.
      if (std::uint64_t limit = 0; file >> limit) lowest = std::min(limit, lowest.value_or(limit));
      if (group.empty()) break;
    }
  }
  return lowest;
}

}  // namespace redraft::net
