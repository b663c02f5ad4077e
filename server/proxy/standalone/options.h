#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/proxy/proxy_port.h"
#include "server/replica/settings/settings.h"

namespace redraft::proxy {

[[nodiscard]] std::string_view standalone_usage();

// Returns the options of a standalone proxy's port, or an error for the operator. It resolves the names in `bind`.
[[nodiscard]] Result<ProxyPort::Options> standalone_options(const replica::Settings& settings,
                                                            std::vector<std::string> nodes);

}  // namespace redraft::proxy
