#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/net/listen_address.h"
#include "server/net/passed_client.h"
#include "server/net/shared_settings.h"
#include "server/proxy/link/link_proof.h"
#include "server/replica/proxy_mode.h"

namespace redraft::proxy {

// The port on which a node looks like a single plain Redis, whichever node is the leader (docs/develop/connect.md).
// The port runs a Proxy on one thread, which talks to the nodes through sockets and shares only SharedSettings with its
// own node.
class ProxyPort {
 public:
  struct Options {
    std::vector<net::ListenAddress> addresses;
    std::vector<net::ListenAddress> tls_addresses;
    std::string unix_socket;  // a path; empty for no unix socket
    std::uint32_t unix_socket_permissions = 0;
    std::uint32_t backlog = 511;
    Sign sign;         // proves to a leader that this proxy belongs to a node
    std::string node;  // the socket name that net::Server::listen_to_proxy returned
  };
  // Opens the port and starts its thread. Error messages are written for the operator. `settings` must outlive the
  // port.
  [[nodiscard]] static Result<std::unique_ptr<ProxyPort>> open(const Options& options,
                                                               const net::SharedSettings& settings);
  ~ProxyPort();
  ProxyPort(const ProxyPort&) = delete;
  ProxyPort& operator=(const ProxyPort&) = delete;

  // The following functions may be called from any thread.
  //
  // Closes or reopens the listeners, and dismisses clients as in Proxy::dismiss_clients.
  void set_mode(replica::ProxyMode mode, std::uint64_t grace_ms);
  [[nodiscard]] bool clients_are_leaving() const;
  // Takes over a client of the main port.
  void take(std::unique_ptr<net::PassedClient> client);
  // Returns why a new client would not be served, as a phrase to follow "the proxy port", or an empty string.
  [[nodiscard]] std::string error() const;

 private:
  class Thread;

  explicit ProxyPort(std::unique_ptr<Thread> thread);

  std::unique_ptr<Thread> thread_;
};

}  // namespace redraft::proxy
