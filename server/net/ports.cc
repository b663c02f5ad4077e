#include "server/net/ports.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "server/net/listen_address.h"
#include "server/net/process.h"
#include "server/net/say.h"
#include "server/net/tls/directives.h"
#include "server/replica/peer_port.h"

namespace redraft::net {

Status Ports::open() {
  const replica::Values& values = settings_.values();
  if (const Status read = certificates_.read(); !read.ok()) {
    return Error{ErrorCode::kInvalid, "Failed to configure TLS: " + read.error().message};
  }
  addresses_ = settings_.values().bind_at_start = values.bind;
  share_settings();
  warn_of_certificate_users();
  if (const Status listening = open_client_ports(); !listening.ok()) return listening;
  if (!values.unix_socket.empty()) {
    auto listener = Listener::unix_socket(
        loop_, values.unix_socket, values.unix_socket_perm, values.tcp_backlog,
        [this](UniqueStream socket) { clients_.accept(std::move(socket), settings_.values().unix_socket); });
    if (!listener.ok()) {
      return Error{ErrorCode::kInUse, "Failed opening Unix socket: " + listener.error().message};
    }
    listeners_.push_back(std::move(listener).value());
  }
  if (listeners_.empty()) return Error{ErrorCode::kInvalid, "Configured to not listen anywhere, exiting."};
  if (values.initial_cluster.size() > 1 || !values.join.empty()) return listen_to_peers();
  listen_for_joining_nodes();
  return Done{};
}

void Ports::share_settings() {
  shared_settings_.set({.tls = certificates_.shared(),
                        .client_auth = tls::client_auth_of(settings_),
                        .leaders_by_tls = tls::leaders_by_tls(settings_),
                        .proxy_retries_writes = *settings_.find("proxy-retry-writes") == "yes",
                        .proxy_in_doubt_timeout_ms = std::stoull(*settings_.find("proxy-indoubt-timeout")),
                        .maxclients = settings_.values().maxclients,
                        .tcp_keepalive_s = settings_.values().tcp_keepalive_s,
                        .peer_addresses = std::make_shared<HostAddresses>(peers_.known_addresses()),
                        .secrets = replica::Secrets::of(settings_, "cluster-secret")});
}

// Proxied clients cannot log in by certificate, because the leader cannot verify a proxy's claim about one.
void Ports::warn_of_certificate_users() const {
  const bool proxies_tls = *settings_.find("tls-proxy-port") != "0" || *settings_.find("redirect-mode") == "proxy";
  if (!proxies_tls || !tls::user_field(settings_)) return;
  say::warning("tls-auth-clients-user does not apply to proxied clients: they are the default user until they AUTH");
}

// Opens `port` and `tls-port` unless they are already open.
Status Ports::open_client_ports() {
  for (const std::uint16_t port : {settings_.values().port, settings_.values().tls_port}) {
    if (port == 0 || std::ranges::find(ports_, port, &OpenPort::port) != ports_.end()) continue;
    if (const Status listening = listen_to_clients(port, settings_.values().bind); !listening.ok()) return listening;
  }
  return Done{};
}

void Ports::close_ports_except(std::span<const std::uint16_t> wanted) {
  std::erase_if(ports_, [&](const OpenPort& one) {
    if (std::ranges::find(wanted, one.port) != wanted.end()) return false;
    std::erase_if(listeners_, [&](const auto& listener) { return listener.get() == one.listener; });
    return true;
  });
}

Status Ports::try_settings(std::span<const std::string_view> changed) {
  const replica::Values& values = settings_.values();
  if (values.port == 0 && values.tls_port == 0 && values.unix_socket.empty()) {
    return Error{ErrorCode::kInvalid,
                 "port, tls-port and unixsocket would all be disabled, so no client could connect"};
  }
  if (std::ranges::find(changed, "maxclients") != changed.end()) {
    const Result<std::uint32_t> fits =
        raise_descriptor_limit(values.maxclients, std::stoull(*settings_.find("io-threads")));
    if (!fits.ok()) return fits.error();
    if (*fits != values.maxclients) {
      return Error{
          ErrorCode::kInvalid,
          fmt::format("The operating system is not able to handle the specified number of clients, try with {}",
                      *fits)};
    }
  }
  std::vector<std::uint16_t> ports_before;
  ports_before.reserve(ports_.size());
  for (const OpenPort& one : ports_) ports_before.push_back(one.port);
  if (const Status moved = move_client_ports(changed); !moved.ok()) {
    restore_client_ports(ports_before);
    return moved;
  }
  close_ports_except(std::array{values.port, values.tls_port});
  if (std::exchange(addresses_, values.bind) != values.bind) warn_of_unmoved_ports();
  if (peer_port_ == 0 || values.peer_port != 0 || peer_port_ == values.main_port() + replica::kPeerPortOffset)
    return Done{};
  return settings_.set("peer-port", std::to_string(peer_port_));
}

// Opens the client ports that the settings now name, and reads the certificates that have changed.
Status Ports::move_client_ports(std::span<const std::string_view> changed) {
  const replica::Values& values = settings_.values();
  const bool rebinds = values.bind != addresses_;
  // A wildcard address and a specific one cannot listen on the same port at the same time.
  if (rebinds) close_ports_except({});
  if (const Status opened = open_client_ports(); !opened.ok()) {
    say::warning("{}", opened.error().message);
    return Error{ErrorCode::kInUse, rebinds ? "Failed to bind to specified addresses."
                                            : "Unable to listen on this port. Check server logs."};
  }
  if (rebinds && ports_.empty() && values.unix_socket.empty()) {
    return Error{ErrorCode::kInUse, "bind names no address of this machine, so no client could connect"};
  }
  if (const Status read = certificates_.read_changed(changed); !read.ok()) {
    return Error{ErrorCode::kInvalid, "Unable to update TLS configuration: " + read.error().message};
  }
  return Done{};
}

// Undoes a `move_client_ports` that has failed. `ports` names a port once for each of its former listeners.
void Ports::restore_client_ports(std::span<const std::uint16_t> ports) {
  if (settings_.values().bind == addresses_) return close_ports_except(ports);
  close_ports_except({});
  for (const std::uint16_t port : ports) {
    if (std::ranges::find(ports_, port, &OpenPort::port) != ports_.end()) continue;
    if (const Status listening = listen_to_clients(port, addresses_); !listening.ok()) {
      say::warning("Cannot listen on the previous addresses again after CONFIG SET bind failed: {}",
                   listening.error().message);
    }
  }
}

void Ports::warn_of_unmoved_ports() const {
  const replica::Values& values = settings_.values();
  const bool proxies = *settings_.find("proxy-port") != "0" || *settings_.find("tls-proxy-port") != "0";
  if (values.bind == values.bind_at_start || (peer_port_ == 0 && !proxies)) return;
  say::warning(
      "CONFIG SET bind has moved only port and tls-port. The peer port, the proxy ports and the advertised address "
      "stay as they are until a restart");
}

// Whether a connection uses TLS is decided when it is accepted, so the two port numbers may be swapped at run time.
Status Ports::listen_to_clients(std::uint16_t port, std::span<const std::string> addresses) {
  const Listener::Accepted accepted = [this, port](UniqueStream socket) {
    port == settings_.values().tls_port ? handshakes_.accept(std::move(socket))
                                        : clients_.accept(std::move(socket), {});
  };
  for (const std::string& word : addresses) {
    const Result<ListenAddress> address = parse_listen_address(word, port);
    if (!address.ok()) return address.error();
    auto listener = Listener::tcp(loop_, *address, settings_.values().tcp_backlog, accepted);
    if (!listener.ok()) {
      say::warning("Warning: Could not create server TCP listening socket {}", listener.error().message);
      if (address->optional && listener.error().code == ErrorCode::kNotFound) continue;
      return Error{ErrorCode::kInUse,
                   fmt::format("Failed listening on port {} ({}), aborting.", port, listener.error().message)};
    }
    ports_.push_back({port, listener->get()});
    listeners_.push_back(std::move(listener).value());
  }
  return Done{};
}

Result<std::string> Ports::listen_to_own_threads() {
  std::string name;
  auto listener =
      Listener::own_threads(loop_, name, [this](UniqueStream socket) { clients_.accept_own(std::move(socket)); });
  if (!listener.ok()) return listener.error();
  listeners_.push_back(std::move(listener).value());
  return name;
}

Result<std::string> Ports::listen_to_proxy() {
  std::string name;
  auto listener = Listener::own_threads(loop_, name, [this](UniqueStream socket) {
    clients_.accept_proxied(std::move(socket), tls::leaders_by_tls(settings_));
  });
  if (!listener.ok()) return listener.error();
  listeners_.push_back(std::move(listener).value());
  return name;
}

// A single node listens for nodes that want to join, if it can. Most single nodes never have a peer, so a peer port
// that is in use or a missing secret does not prevent startup.
void Ports::listen_for_joining_nodes() {
  const replica::Values& values = settings_.values();
  const unsigned port = values.peer_port != 0 ? values.peer_port : values.main_port() + replica::kPeerPortOffset;
  if (values.main_port() == 0 || port > std::numeric_limits<std::uint16_t>::max()) return;
  if (const Status listening = listen_to_peers(); !listening.ok()) {
    say::notice("No other node can join this one: {}", listening.error().message);
  }
}

Status Ports::listen_to_peers() {
  if (peers_.listening()) return Done{};
  const replica::Values& values = settings_.values();
  // Check for cluster-secret again, because the data directory may list peers that no setting names
  // (redis-semantics, "Access control").
  const std::vector<std::string> addresses = replica::peer_bind_addresses(settings_);
  if (addresses.empty() && values.cluster_secret.empty() && !settings_.loopback_only()) {
    return Error{ErrorCode::kInvalid,
                 "cluster-secret must be set on all nodes, since the peer port is not bound to loopback only"};
  }
  const unsigned port = values.peer_port != 0 ? values.peer_port : values.main_port() + replica::kPeerPortOffset;
  if (port > std::numeric_limits<std::uint16_t>::max()) {
    return Error{ErrorCode::kInvalid, "The peer port (port + 10000) exceeds 65535: choose another port or --peer-port"};
  }
  for (const std::string& word : addresses) {
    const Result<ListenAddress> address = parse_listen_address(word, static_cast<std::uint16_t>(port));
    if (!address.ok()) return address.error();
    const Status listening = peers_.listen(*address, values.tcp_backlog);
    if (listening.ok()) continue;
    if (address->optional && listening.error().code == ErrorCode::kNotFound) continue;
    return Error{ErrorCode::kInUse,
                 fmt::format("Failed listening on peer port {} ({}), aborting.", port, listening.error().message)};
  }
  peer_port_ = static_cast<std::uint16_t>(port);
  if (addresses != values.bind) {
    say::notice("Without a cluster-secret, the peer port accepts only nodes on this machine");
  }
  return Done{};
}

}  // namespace redraft::net
