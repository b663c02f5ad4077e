#include "server/proxy/standalone/options.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "resp/number.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/state/password_hash.h"

namespace redraft::proxy {
namespace {

constexpr std::string_view kStandaloneUsage =
    "Usage: redraft-server proxy [proxy.conf] --nodes HOST:PORT,HOST:PORT [--name value ...]\n"
    "\n"
    "Serves a cluster as one plain Redis, on the application's machine. The failure of any node is only a pause.\n"
    "\n"
    "  --nodes             the port, or with tls-cluster the tls-port, of some nodes; the proxy learns the others\n"
    "  --proxy-secret      the same as on the nodes; not needed for nodes on this machine that have no secret\n"
    "  --port 6379, --bind 127.0.0.1 -::1, --unixsocket, --unixsocketperm      where clients connect\n"
    "  --tls-port, --tls-cluster yes and the other tls-* directives            TLS for clients, and to the nodes\n"
    "  --http-port, --http-bind                                                /metrics, /livez and /readyz\n"
    "  --maxclients, --tcp-backlog, --tcp-keepalive, --proxy-retry-writes, --shutdown-timeout\n"
    "  --logfile, --loglevel, --log-format, --log-timestamp-format, --daemonize, --pidfile, --supervised\n";

constexpr auto kProxyDirectives = std::to_array<std::string_view>({"nodes",
                                                                   "proxy-secret",
                                                                   "port",
                                                                   "bind",
                                                                   "unixsocket",
                                                                   "unixsocketperm",
                                                                   "http-port",
                                                                   "http-bind",
                                                                   "maxclients",
                                                                   "tcp-backlog",
                                                                   "tcp-keepalive",
                                                                   "proxy-retry-writes",
                                                                   "shutdown-timeout",
                                                                   "logfile",
                                                                   "loglevel",
                                                                   "log-format",
                                                                   "log-timestamp-format",
                                                                   "daemonize",
                                                                   "pidfile",
                                                                   "supervised"});

bool applies_to_proxy(std::string_view name) {
  if (name.starts_with("tls-")) return name != "tls-proxy-port" && name != "tls-auth-clients-user";
  return std::ranges::find(kProxyDirectives, name) != kProxyDirectives.end();
}

Status refuse_directives_of_nodes(const replica::Settings& settings) {
  if (settings.given("cluster-secret")) {
    return invalid_input("A proxy must not have the cluster-secret, which gives full access. Set proxy-secret instead");
  }
  std::string_view refused;
  if (!settings.values().users.empty()) refused = "user";
  if (!settings.values().renamed_commands.empty()) refused = "rename-command";
  for (const replica::Directive& directive : replica::all_directives()) {
    if (settings.given(directive.name) && !applies_to_proxy(directive.name)) refused = directive.name;
  }
  if (refused.empty()) return Done{};
  return invalid_input(
      fmt::format("'{}' is a directive of a node. 'redraft-server proxy --help' lists those of a proxy", refused));
}

// Returns the addresses as nodes write them, which is without brackets around an IPv6 host.
Result<std::vector<std::string>> parse_nodes(std::string text) {
  std::ranges::replace(text, ',', ' ');
  std::vector<std::string> nodes;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    const std::size_t colon = std::min(word.rfind(':'), word.size() - 1);
    std::string host = word.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    const std::uint64_t port = resp::parse_uint64(word.substr(colon + 1)).value_or(0);
    if (word[colon] != ':' || host.empty() || host.find_first_of("=@/") != std::string::npos || port == 0 ||
        port > 65535) {
      return invalid_input(fmt::format("'{}' in nodes is not HOST:PORT", word));
    }
    nodes.push_back(fmt::format("{}:{}", host, port));
  }
  if (nodes.empty()) return invalid_input("A proxy needs --nodes HOST:PORT,HOST:PORT with the addresses of some nodes");
  return nodes;
}

}  // namespace

std::string_view standalone_usage() {
  return kStandaloneUsage;
}

Result<ProxyPort::Options> standalone_options(const replica::Settings& settings) {
  if (const Status known = refuse_directives_of_nodes(settings); !known.ok()) return known.error();
  auto nodes = parse_nodes(*settings.find("nodes"));
  if (!nodes.ok()) return nodes.error();
  const std::string bind = settings.given("bind") ? *settings.find("bind") : "127.0.0.1 -::1";
  auto plain = net::parse_listen_addresses(bind, *settings.find("port"));
  if (!plain.ok()) return plain.error();
  auto encrypted = net::parse_listen_addresses(bind, *settings.find("tls-port"));
  if (!encrypted.ok()) return encrypted.error();
  const auto sign = [secret = *settings.find("proxy-secret")](std::string_view text) {
    return replica::local::proxy_signature(secret, text);
  };
  return ProxyPort::Options{.addresses = std::move(plain).value(),
                            .tls_addresses = std::move(encrypted).value(),
                            .unix_socket = settings.values().unix_socket,
                            .unix_socket_permissions = settings.values().unix_socket_perm,
                            .backlog = settings.values().tcp_backlog,
                            .sign = sign,
                            .node = {},
                            .nodes = std::move(nodes).value()};
}

}  // namespace redraft::proxy
