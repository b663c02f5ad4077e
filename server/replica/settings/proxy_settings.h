#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// Checks the settings of a standalone proxy, and returns its `nodes`, or an error for the operator. A directive that
// only a node acts on is refused. An IPv6 host is returned without brackets, as nodes write it.
[[nodiscard]] Result<std::vector<std::string>> check_proxy_settings(const Settings& settings);

}  // namespace redraft::replica
