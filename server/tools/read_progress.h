#pragma once

#include <memory>
#include <string>

#include "base/file_system.h"
#include "server/tools/progress.h"

namespace redraft::tools {

// Returns the real file system, which also reports how much of the file or directory `source` has been read. Reads fail
// after a deferred interruption (interruption.h).
[[nodiscard]] std::unique_ptr<FileSystem> with_read_progress(const std::string& source, Progress progress);

}  // namespace redraft::tools
