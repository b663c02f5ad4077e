#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace redraft::redis_link {

// Whether `path` is the manifest of a multi-part append-only file, or a directory, which should hold one.
[[nodiscard]] bool is_manifest_or_directory(const std::string& path);

// Returns the paths of the files that Redis would load, in its order: the base file, then the incremental files.
// History files are left out, because the base file contains their commands.
[[nodiscard]] Result<std::vector<std::string>> files_in_manifest(const std::string& path);

}  // namespace redraft::redis_link
