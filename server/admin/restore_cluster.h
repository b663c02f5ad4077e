#pragma once

#include "server/admin/command.h"
#include "server/tools/restore/source.h"

namespace redraft::admin {

// Runs `restore --nodes`.
[[nodiscard]] Status restore_cluster(const Arguments& arguments, const tools::SourceOptions& options, Console& console);

}  // namespace redraft::admin
