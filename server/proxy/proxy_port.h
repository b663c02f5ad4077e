#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/net/listen_address.h"
#include "server/net/passed_client.h"
#include "server/net/shared_settings.h"
#include "server/proxy/proxy.h"
#include "server/replica/proxy_mode.h"

namespace redraft::proxy {

// The port on which a node looks like a single plain Redis, whichever node is the leader (docs/develop/connect.md).
// The port runs a Proxy on one thread, which talks to the nodes through sockets and shares only SharedSettings with the
// rest of its process: a node, or a standalone proxy.
class ProxyPort {
 public:
  struct Options {
    std::vector<net::ListenAddress> addresses;
    std::vector<net::ListenAddress> tls_addresses;
    std::string unix_socket;  // a path; empty for no unix socket
    std::uint32_t unix_socket_permissions = 0;
    std::uint32_t backlog = 511;
    // A node sets the socket name that net::Server::listen_to_proxy returned, and a standalone proxy the addresses.
    std::string node;
    std::vector<std::string> nodes;
  };
  // Opens the port. Error messages are written for the operator. `settings` must outlive the
  // port.
  [[nodiscard]] static Result<std::unique_ptr<ProxyPort>> open(const Options& options,
                                                               const net::SharedSettings& settings);
  ~ProxyPort();
  ProxyPort(const ProxyPort&) = delete;
  ProxyPort& operator=(const ProxyPort&) = delete;
  // Starts the thread that serves the port.
  [[nodiscard]] Status start();

  // The following functions may be called from any thread.
  //
  // Closes or reopens the listeners, and dismisses clients as in Proxy::dismiss_clients.
  void set_mode(replica::ProxyMode mode, std::uint64_t grace_ms);
  [[nodiscard]] bool clients_are_leaving() const;
  // Takes over a client of the main port.
  void take(std::unique_ptr<net::PassedClient> client);
  // Has the same meaning as in Proxy.
  void describe_process(std::string fields);
  struct Report : Proxy::Report {
    std::uint64_t time_us = 0;    // of the port's last tick, on the monotonic clock
    std::size_t clients_max = 0;  // maxclients, or what the limit on open files allows
  };
  // Its `error` says why a new client would not be served.
  [[nodiscard]] Report report() const;

 private:
  class Thread;

  explicit ProxyPort(std::unique_ptr<Thread> thread);

  std::unique_ptr<Thread> thread_;
};

}  // namespace redraft::proxy
