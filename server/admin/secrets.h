#pragma once

#include <vector>

#include "server/admin/shards.h"
#include "server/http/proxies.h"

namespace redraft::admin {

// Names the nodes and proxies that still use an old secret, and those that the next reconnection would lock out.
[[nodiscard]] std::vector<http::Problem> diagnose_secrets(const std::vector<Shard>& shards,
                                                          const std::vector<http::Proxy>& proxies);

}  // namespace redraft::admin
