#include "server/tools/cluster/newcomer.h"

#include <fmt/core.h>

#include "resp/number.h"
#include "server/replica/settings/settings_values.h"
#include "server/tools/console.h"

namespace redraft::tools {

Result<Newcomer> Newcomer::parse(const std::string& text) {
  const std::size_t at = text.find('@');
  const Result<client::ServerAddress> parsed = client::ServerAddress::parse(text.substr(0, at));
  if (!parsed) return parsed.error();
  if (at == std::string::npos) return Newcomer{*parsed, {}};
  const std::int64_t port = resp::parse_int64(text.substr(at + 1)).value_or(0);
  if (port < 1 || port > 65535) return refusal("The peer port must be a number from 1 to 65535");
  return Newcomer{*parsed, std::to_string(port)};
}

Result<client::Client> Newcomer::connect(client::Endpoint cluster) const {
  cluster.address = address;
  cluster.login.cluster = nullptr;
  Result<client::Client> client = client::Client::open(cluster);
  if (!client::failed_with(client, ErrorCode::kDenied)) return client;
  cluster.login.user.clear();
  cluster.login.password.clear();
  Result<client::Client> anonymous = client::Client::open(cluster);
  return anonymous && anonymous->info("server") ? std::move(anonymous) : std::move(client);
}

Status Newcomer::ask_peer_port(client::Client& client) {
  if (!peer_port.empty()) return Done{};
  const Result<http::Info> info = client.info("everything");
  if (!info) return info.error();
  for (const http::Info::Field& field : info->fields()) {
    if (!field.name.starts_with("raft_node") || field.part("id") != info->text("raft_node_id")) continue;
    const std::string_view advertised = field.part("addr");
    peer_port = advertised.substr(advertised.rfind('@') + 1);
    return Done{};
  }
  // A node that waits to join has no members yet.
  for (const std::string_view directive : {"cluster-announce-bus-port", "peer-port"}) {
    const Result<std::string> port = client.setting(directive);
    if (!port) return port.error();
    if (http::to_number(*port) == 0) continue;
    peer_port = *port;
    return Done{};
  }
  peer_port = fmt::format("{:.0f}", info->number("tcp_port") + replica::kPeerPortOffset);
  return Done{};
}

client::Request Newcomer::meet_request() const {
  client::Request request{"CLUSTER", "MEET", address.host, address.port};
  if (!peer_port.empty()) request.push_back(peer_port);
  return request;
}

}  // namespace redraft::tools
