#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/net/listen_address.h"
#include "server/net/passed_client.h"
#include "server/net/tls/context.h"

namespace redraft::proxy {

// The port at which a node looks like one plain Redis, whoever leads (docs/connect.md): each client gets a connection
// of its own to the leader. All of it runs on one thread, which talks to the nodes as a client; no memory is shared
// with the node.
class ProxyPort {
 public:
  struct Options {
    std::vector<net::ListenAddress> addresses;
    std::vector<net::ListenAddress> tls_addresses;
    std::string unix_socket;  // a path; empty: none
    std::uint32_t unix_socket_permissions = 0;
    // Read here, and again every minute, so that renewed certificates count; none: nothing is encrypted.
    std::optional<net::tls::Options> tls;
    net::tls::Proof proof = net::tls::Proof::kRequired;
    bool leaders_by_tls = false;
    std::uint32_t backlog = 511;
    std::uint32_t clients_max = 10000;
    std::string node;  // what net::Server::listen_to_proxy gave
  };
  // Errors are sentences for the operator.
  [[nodiscard]] static Result<std::unique_ptr<ProxyPort>> open(const Options& options);
  ~ProxyPort();
  ProxyPort(const ProxyPort&) = delete;
  ProxyPort& operator=(const ProxyPort&) = delete;

  // From any thread.
  void take(std::unique_ptr<net::PassedClient> client);

 private:
  class Thread;

  explicit ProxyPort(std::unique_ptr<Thread> thread);

  std::unique_ptr<Thread> thread_;
};

}  // namespace redraft::proxy
