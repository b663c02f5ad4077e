#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "server/tools/console.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

// Restores a backup or an archive into a temporary directory, starts a node on it, and reports the number of keys. The
// node and the directory are gone afterwards, also after an error or an interruption.
[[nodiscard]] Status run_drill(RestoreSource& source, Console& console);

// Makes an RDB file in `directory` of each shard in the same way, and returns the paths.
[[nodiscard]] Result<std::vector<std::string>> convert_to_rdb(RestoreSource& source, const std::string& directory,
                                                              Console& console);

}  // namespace redraft::tools
