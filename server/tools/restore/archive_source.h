#pragma once

#include <memory>

#include "server/tools/restore/source.h"

namespace redraft::tools {

// Opens the archives of one cluster, with or without shards. If `options` names a time that a running node is about to
// archive, this waits for that node.
[[nodiscard]] Result<std::unique_ptr<RestoreSource>> open_archives(FileSystem& files, const SourceOptions& options);

}  // namespace redraft::tools
