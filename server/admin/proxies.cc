#include "server/admin/proxies.h"

#include <fmt/core.h>

#include "server/admin/handlers.h"
#include "server/http/units.h"

namespace redraft::admin {

std::vector<http::Proxy> proxies_of(const std::vector<Shard>& shards) {
  std::vector<const http::Info*> nodes;
  for (const Shard& shard : shards) {
    for (const Node& node : shard.nodes()) nodes.push_back(&node.info);
  }
  return http::proxies_of(nodes);
}

std::string proxy_table(const std::vector<http::Proxy>& proxies) {
  if (proxies.empty()) return {};
  tools::Table table{{"PROXY", "STATE", "VERSION", "CLIENTS", "MEMORY", "CERTIFICATE"}};
  for (const http::Proxy& proxy : proxies) {
    const std::optional<double> memory = proxy.figure("memory_bytes");
    const std::optional<double> left_s = proxy.figure("certificate_expires_in_seconds");
    table.push_back({proxy.address(), std::string(proxy.state()), proxy.version(),
                     std::string(proxy.report.part("clients")),
                     memory ? fmt::format("{} of {}", http::size_text(*memory),
                                          http::size_text(proxy.report.part_number("memory_max_bytes")))
                            : "",
                     !left_s        ? ""
                     : *left_s == 0 ? "expired"
                                    : http::duration_text(*left_s) + " left"});
  }
  return tools::format_table(table) + "\n\n";
}

void add_proxies_json(const std::vector<http::Proxy>& proxies, Json& json) {
  json.name("proxies").begin_array();
  for (const http::Proxy& proxy : proxies) proxy.add_to(json);
  json.end_array();
}

}  // namespace redraft::admin
