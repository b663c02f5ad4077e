#pragma once

#include <vector>

#include "server/admin/node_group.h"
#include "server/tools/restore/source.h"

namespace redraft::admin {

// Runs `restore --nodes`.
[[nodiscard]] Status restore_cluster(const Arguments& arguments, const tools::SourceOptions& options, Console& console);

// Waits until the whole cluster of `group` is healthy and has at least `shards` shards, and prints its status.
[[nodiscard]] Status wait_until_healthy(NodeGroup& group, std::size_t shards, Console& console);

}  // namespace redraft::admin
