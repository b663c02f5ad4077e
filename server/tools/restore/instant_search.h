#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/tools/restore/archived_node.h"
#include "server/tools/restore/consistent_cut.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

using ArchivesByShard = std::map<store::ShardId, std::vector<ArchivedNode*>>;

// The state of all archived shards at one instant.
struct ArchivedInstant {
  struct Shard {
    ArchivedNode* node = nullptr;
    std::uint64_t index = 0;
    std::uint64_t clock_ms = 0;  // of that entry; 0 if the log has no clock yet
    store::ShardState state = {};
    std::uint8_t level = 0;
  };
  std::int64_t time_ms = 0;  // by the fastest clock
  ShardTimes offsets = {};   // as from clock_offsets
  // The shards that were removed by then, and those whose archives begin later, are left out.
  std::map<store::ShardId, Shard> shards = {};
  std::string limit = {};  // says why no later instant was chosen; empty if it is the requested one
};

// Returns the newest instant that all archives cover, or the one that `options` asks for. Fails with kInvalid if an
// archive ends before the requested instant, and with kCorrupt if a corrupt or missing file keeps the newest one out of
// reach.
[[nodiscard]] Result<ArchivedInstant> find_instant(FileSystem& files, const ArchivesByShard& archives,
                                                   const SourceOptions& options);

}  // namespace redraft::tools
