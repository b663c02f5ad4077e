#pragma once

#include <filesystem>
#include <string>

#include "base/result.h"

namespace redraft::net {

// Returns true if `path` is `directory` or lies below it. Only the names are compared.
[[nodiscard]] bool is_within(const std::filesystem::path& path, const std::filesystem::path& directory);

// Fails if /etc/fstab or a mount unit puts `path` on a volume that is not mounted now. Files that were written there
// would fill the disk underneath, and the volume would later hide them. This call blocks if the volume hangs.
[[nodiscard]] Status check_mounted(const std::string& path);

}  // namespace redraft::net
