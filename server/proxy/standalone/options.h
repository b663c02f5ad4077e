#pragma once

#include <string_view>

#include "base/result.h"
#include "server/proxy/proxy_port.h"
#include "server/replica/settings/settings.h"

namespace redraft::proxy {

[[nodiscard]] std::string_view standalone_usage();

// Returns the options of a standalone proxy's port, or an error for the operator. A directive that only a node acts on
// is refused.
[[nodiscard]] Result<ProxyPort::Options> standalone_options(const replica::Settings& settings);

}  // namespace redraft::proxy
