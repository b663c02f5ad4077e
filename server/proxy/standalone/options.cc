#include "server/proxy/standalone/options.h"

#include <utility>

namespace redraft::proxy {
namespace {

constexpr std::string_view kStandaloneUsage =
    "Usage: redraft-server proxy [proxy.conf] --nodes HOST:PORT,HOST:PORT [--name value ...]\n"
    "\n"
    "Serves a cluster as one plain Redis, on the application's machine. The failure of any node is only a pause.\n"
    "\n"
    "  --nodes             the port, or with tls-cluster the tls-port, of some nodes; the proxy learns the others\n"
    "  --proxy-secret      the same as on the nodes; not needed for nodes on this machine that have no secret\n"
    "  --proxy-secret-also a second accepted value; the proxy follows changes of both in its file\n"
    "  --port 6379, --bind 127.0.0.1 -::1, --unixsocket, --unixsocketperm      where clients connect\n"
    "  --tls-port, --tls-cluster yes and the other tls-* directives            TLS for clients, and to the nodes\n"
    "  --http-port, --http-bind                                                /metrics, /livez and /readyz\n"
    "  --maxmemory         the most memory for the whole process; by default that of its container or machine\n"
    "  --maxclients, --tcp-backlog, --tcp-keepalive, --proxy-retry-writes, --proxy-indoubt-timeout\n"
    "  --shutdown-timeout\n"
    "  --logfile, --loglevel, --log-format, --log-timestamp-format, --daemonize, --pidfile, --supervised\n";

}  // namespace

std::string_view standalone_usage() {
  return kStandaloneUsage;
}

Result<ProxyPort::Options> standalone_options(const replica::Settings& settings, std::vector<std::string> nodes) {
  const std::string bind = settings.given("bind") ? *settings.find("bind") : "127.0.0.1 -::1";
  auto plain = net::parse_listen_addresses(bind, *settings.find("port"));
  if (!plain.ok()) return plain.error();
  auto encrypted = net::parse_listen_addresses(bind, *settings.find("tls-port"));
  if (!encrypted.ok()) return encrypted.error();
  return ProxyPort::Options{.addresses = std::move(plain).value(),
                            .tls_addresses = std::move(encrypted).value(),
                            .unix_socket = settings.values().unix_socket,
                            .unix_socket_permissions = settings.values().unix_socket_perm,
                            .backlog = settings.values().tcp_backlog,
                            .node = {},
                            .nodes = std::move(nodes)};
}

}  // namespace redraft::proxy
