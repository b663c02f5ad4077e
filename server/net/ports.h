#pragma once

#include <uv.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/net/clients/clients.h"
#include "server/net/clients/tls_handshakes.h"
#include "server/net/listener.h"
#include "server/net/peer_network.h"
#include "server/net/shared_settings.h"
#include "server/net/tls/certificates.h"
#include "server/replica/settings/settings.h"

namespace redraft::net {

// The node's listening sockets: the client ports, the Unix socket, the internal sockets and the peer port. This class
// opens them at startup, and moves them when CONFIG SET changes a port. Use it only on the main loop's thread.
class Ports {
 public:
  // All arguments must outlive this object. Accepted connections go to `clients`, `handshakes` or `peers`.
  Ports(uv_loop_t* loop, replica::Settings& settings, tls::Certificates& certificates, Clients& clients,
        TlsHandshakes& handshakes, PeerNetwork& peers)
      : loop_(loop),
        settings_(settings),
        certificates_(certificates),
        clients_(clients),
        handshakes_(handshakes),
        peers_(peers) {}
  Ports(const Ports&) = delete;
  Ports& operator=(const Ports&) = delete;

  // Loads the certificates and opens every port that the settings name. Errors are sentences for the operator.
  [[nodiscard]] Status open();
  // Opens an internal socket for threads of this process, and returns its name (listener.h). Its connections need no
  // password, but their writes are checked against the default user's permissions when they are applied.
  [[nodiscard]] Result<std::string> listen_to_own_threads();
  // Opens an internal socket for the proxy, and returns its name. Its connections are checked like those of any client.
  [[nodiscard]] Result<std::string> listen_to_proxy();
  // Opens the peer port unless it is already open.
  [[nodiscard]] Status listen_to_peers();
  // Applies the ports, addresses, certificates and maxclients that CONFIG SET may have changed. New ports are opened
  // before old ones are closed, unless `bind` has changed. The peer port does not move, even if it was derived from the
  // old port.
  [[nodiscard]] Status try_settings(std::span<const std::string_view> changed);

  // Publishes the current settings and certificates to the other threads that accept or open connections.
  void share_settings();
  [[nodiscard]] const SharedSettings& shared_settings() const { return shared_settings_; }
  // Logs a warning if tls-auth-clients-user is set although some TLS clients are proxied.
  void warn_of_certificate_users() const;

  // All listeners except those of the peer port.
  [[nodiscard]] std::vector<std::unique_ptr<Listener>>& listeners() { return listeners_; }

 private:
  struct OpenPort {
    std::uint16_t port;
    const Listener* listener;
  };

  [[nodiscard]] Status open_client_ports();
  void close_ports_except(std::span<const std::uint16_t> wanted);
  [[nodiscard]] Status listen_to_clients(std::uint16_t port, std::span<const std::string> addresses);
  [[nodiscard]] Status move_client_ports(std::span<const std::string_view> changed);
  void restore_client_ports(std::span<const std::uint16_t> ports);
  void warn_of_unmoved_ports() const;
  void listen_for_joining_nodes();

  uv_loop_t* loop_;
  replica::Settings& settings_;
  tls::Certificates& certificates_;
  Clients& clients_;
  TlsHandshakes& handshakes_;
  PeerNetwork& peers_;
  SharedSettings shared_settings_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::vector<OpenPort> ports_;         // the listeners of `port` and `tls-port`
  std::vector<std::string> addresses_;  // the value of `bind` that those listeners use
  std::uint16_t peer_port_ = 0;         // 0 while the peer port is not open
};

}  // namespace redraft::net
