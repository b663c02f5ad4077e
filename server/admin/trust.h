#pragma once

#include <vector>

#include "server/admin/shards.h"
#include "server/http/proxies.h"

namespace redraft::admin {

// Names the nodes and proxies that do not trust each other's CA. Their open connections hide that until a failover.
[[nodiscard]] std::vector<http::Problem> diagnose_trust(const std::vector<Shard>& shards,
                                                        const std::vector<http::Proxy>& proxies);

}  // namespace redraft::admin
