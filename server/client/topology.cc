#include "server/client/topology.h"

#include <string_view>

namespace redraft::client {
namespace {

// Returns a value of a map in RESP2, or a null reply.
const resp::Reply& value_in_map(const resp::Reply& map, std::string_view name) {
  static const resp::Reply kAbsent;
  for (std::size_t i = 0; i + 1 < map.elements.size(); i += 2) {
    if (map.elements[i].text == name) return map.elements[i + 1];
  }
  return kAbsent;
}

ServerAddress address_of_node(const resp::Reply& node, const Endpoint& asked) {
  const std::string& endpoint = value_in_map(node, "endpoint").text;
  const std::string& host = endpoint.empty() || endpoint == "?" ? value_in_map(node, "ip").text : endpoint;
  const bool uses_tls_port = asked.login.tls != nullptr && value_in_map(node, "tls-port").integer != 0;
  return {host.empty() ? asked.address.host : host,
          std::to_string(value_in_map(node, uses_tls_port ? "tls-port" : "port").integer)};
}

}  // namespace

std::vector<ShardRoute> routes_of(const resp::Reply& reply, const Endpoint& asked) {
  std::vector<ShardRoute> routes;
  for (const resp::Reply& shard : reply.elements) {
    ShardRoute& route = routes.emplace_back();
    for (const resp::Reply& node : value_in_map(shard, "nodes").elements) {
      route.addresses.push_back(address_of_node(node, asked));
      route.names.push_back(value_in_map(node, "id").text);
      if (value_in_map(node, "role").text == "master") route.leader = route.addresses.back();
    }
    const std::vector<resp::Reply>& bounds = value_in_map(shard, "slots").elements;
    for (std::size_t i = 0; i + 1 < bounds.size(); i += 2) {
      const store::SlotSet::Range range{static_cast<std::uint32_t>(bounds[i].integer),
                                        static_cast<std::uint32_t>(bounds[i + 1].integer)};
      if (range.well_formed()) route.slots.add(range);
    }
  }
  return routes;
}

}  // namespace redraft::client
