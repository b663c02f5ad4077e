#pragma once

#include <string>
#include <vector>

#include "server/admin/shards.h"
#include "server/http/proxies.h"

namespace redraft::admin {

// Returns the standalone proxies that any node lists.
[[nodiscard]] std::vector<http::Proxy> proxies_of(const std::vector<Shard>& shards);
// Returns their table and an empty line, or nothing if there is no proxy.
[[nodiscard]] std::string proxy_table(const std::vector<http::Proxy>& proxies);
// Adds the member "proxies".
void add_proxies_json(const std::vector<http::Proxy>& proxies, Json& json);

}  // namespace redraft::admin
