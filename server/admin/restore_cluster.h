#pragma once

#include "server/admin/command.h"
#include "server/tools/restore/source.h"

namespace redraft::admin {

// Returns the error for a backup or an archive that cannot be read, and sets the matching exit status.
[[nodiscard]] Error source_error(const Error& error, Console& console,
                                 std::string_view outcome = "Restore failed, and nothing was changed");

// Runs `restore --nodes`.
[[nodiscard]] Status restore_cluster(const Arguments& arguments, const tools::SourceOptions& options, Console& console);

}  // namespace redraft::admin
