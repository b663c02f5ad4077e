#pragma once

#include <string>

#include "base/file_system.h"
#include "server/replica/settings/settings.h"

// A node does not load the files of a Redis in its data directory. A cluster that began there would look healthy and
// have none of the data that its operator expects.

namespace redraft::net {

// Returns why no cluster may begin in `dir` and how to import the files, or an empty string if there are none.
[[nodiscard]] Result<std::string> explain_redis_files(FileSystem& files, const replica::Settings& settings);
// Returns true if `dir` has no node's data, and the settings give the node no cluster to join or to wait for.
[[nodiscard]] bool would_bootstrap_at_once(FileSystem& files, const replica::Settings& settings);

}  // namespace redraft::net
