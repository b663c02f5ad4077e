#pragma once

#include <cstdint>

#include "base/file_system.h"
#include "base/result.h"
#include "server/tools/restore/archived_node.h"
#include "server/tools/restore/shard_trace.h"

namespace redraft::tools {

struct ReplayedShard {
  ShardTrace trace;
  store::ShardState state;  // after the trace's last entry
  std::uint8_t level = 0;
};

// Applies a shard's archived entries in memory as a node does, from the snapshot `base`, or from the first entry if
// that is null. It stops after `last_index`, or before the first entry after `last_ms`. Only applying an entry tells
// whether a lock was granted or a commit has succeeded. After kCorrupt, `node` has discarded the corrupt file.
[[nodiscard]] Result<ReplayedShard> replay_shard(FileSystem& files, ArchivedNode& node,
                                                 const replica::ArchivedSnapshot* base, std::uint64_t last_index,
                                                 std::uint64_t last_ms);

}  // namespace redraft::tools
