#include "server/replica/settings/proxy_settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <sstream>

#include "resp/number.h"
#include "server/replica/settings/settings_table.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kProxyMemoryMin = std::uint64_t{32} << 20;

constexpr auto kProxyDirectives = std::to_array<std::string_view>({"nodes",
                                                                   "proxy-secret",
                                                                   "proxy-secret-also",
                                                                   "port",
                                                                   "bind",
                                                                   "unixsocket",
                                                                   "unixsocketperm",
                                                                   "http-port",
                                                                   "http-bind",
                                                                   "maxclients",
                                                                   "maxmemory",
                                                                   "tcp-backlog",
                                                                   "tcp-keepalive",
                                                                   "proxy-retry-writes",
                                                                   "proxy-indoubt-timeout",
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

Status refuse_directives_of_nodes(const Settings& settings) {
  if (settings.given("cluster-secret") || settings.given("cluster-secret-also")) {
    return invalid_input("A proxy must not have the cluster-secret, which gives full access. Set proxy-secret instead");
  }
  std::string_view refused;
  if (!settings.values().users.empty()) refused = "user";
  if (!settings.values().renamed_commands.empty()) refused = "rename-command";
  for (const Directive& directive : all_directives()) {
    if (settings.given(directive.name) && !applies_to_proxy(directive.name)) refused = directive.name;
  }
  if (refused.empty()) return Done{};
  return invalid_input(
      fmt::format("'{}' is a directive of a node. 'redraft-server proxy --help' lists those of a proxy", refused));
}

bool is_host_of_node(std::string_view host) {
  const bool is_ipv6 = host.contains(':');
  if (!is_ipv6) {
    return !host.empty() && std::ranges::all_of(host, [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
    });
  }
  const std::string_view address = host.substr(0, host.find('%'));  // without the interface
  return std::ranges::count(address, ':') >= 2 &&
         address.find_first_not_of("0123456789abcdefABCDEF:.") == std::string_view::npos;
}

Result<std::vector<std::string>> parse_nodes(std::string text) {
  std::ranges::replace(text, ',', ' ');
  std::vector<std::string> nodes;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    const std::size_t colon = std::min(word.rfind(':'), word.size() - 1);
    std::string host = word.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    const std::uint64_t port = resp::parse_uint64(word.substr(colon + 1)).value_or(0);
    if (word[colon] != ':' || !is_host_of_node(host) || port == 0 || port > 65535) {
      const bool has_several = word.find_first_of(";|") != std::string::npos;
      return invalid_input(fmt::format("'{}' in nodes is not HOST:PORT{}", word,
                                       has_several ? "; separate the addresses with commas or spaces" : ""));
    }
    nodes.push_back(fmt::format("{}:{}", host, port));
  }
  if (nodes.empty()) return invalid_input("A proxy needs --nodes HOST:PORT,HOST:PORT with the addresses of some nodes");
  return nodes;
}

}  // namespace

Result<std::vector<std::string>> check_proxy_settings(const Settings& settings) {
  if (const Status known = refuse_directives_of_nodes(settings); !known.ok()) return known.error();
  const std::uint64_t memory_max = resp::parse_uint64(*settings.find("maxmemory")).value_or(0);
  if (memory_max != 0 && memory_max < kProxyMemoryMin) {
    return invalid_input("The maxmemory of a proxy must be at least 32mb, or 0 for the memory of its container");
  }
  const Values& values = settings.values();
  if (values.port == 0 && values.tls_port == 0 && values.unix_socket.empty()) {
    return invalid_input("Configured to not listen anywhere: port, tls-port and unixsocket are all disabled");
  }
  return parse_nodes(*settings.find("nodes"));
}

}  // namespace redraft::replica
