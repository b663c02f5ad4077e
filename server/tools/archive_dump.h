#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/file_system.h"
#include "base/result.h"

namespace redraft::tools {

// Lists the commands in the archive `folder` in log order, one per line, each with the index and time that --restore
// accepts. Entries that a later leader overwrote are left out, long arguments are shortened, and passwords are hidden.
// The listing continues after a corrupt or missing part of the log, and the error then names every such part.
[[nodiscard]] Status dump_archive(FileSystem& files, const std::string& folder,
                                  const std::function<void(std::string_view)>& print);

}  // namespace redraft::tools
