#pragma once

#include "base/file_system.h"
#include "base/result.h"
#include "server/tools/restore/archived_cluster.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

// Verifies the newest timeline of each node. With several shards, it also reports the times to which all of them can be
// restored together, and tries the newest instant and the start of each range.
[[nodiscard]] Result<CheckReport> check_archives(FileSystem& files, const ArchivedCluster& cluster);

}  // namespace redraft::tools
