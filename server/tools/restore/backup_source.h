#pragma once

#include <memory>
#include <string>

#include "server/tools/restore/source.h"

namespace redraft::tools {

// Opens a backup: the snapshot of one group, or the directory or stream of several shards.
[[nodiscard]] Result<std::unique_ptr<RestoreSource>> open_backup(FileSystem& files, const std::string& path,
                                                                 const std::string& scratch);

}  // namespace redraft::tools
