#pragma once

#include "base/result.h"
#include "server/tools/console.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

// Restores a backup or an archive into a temporary directory, starts a node on it, and reports the number of keys. The
// node and the directory are gone afterwards, also after an error or an interruption.
[[nodiscard]] Status run_drill(RestoreSource& source, Console& console);

}  // namespace redraft::tools
