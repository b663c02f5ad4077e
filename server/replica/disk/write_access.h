#pragma once

#include <string>

#include "base/result.h"

namespace redraft::replica {

// If `error` says that `directory` is read-only or not permitted, adds how to grant access under the systemd unit.
[[nodiscard]] Error explain_write_access(Error error, const std::string& directory);
// The same for archive-dir. Its advice names no path, because systemd would not start the node without that path.
[[nodiscard]] Error explain_archive_access(Error error);

}  // namespace redraft::replica
