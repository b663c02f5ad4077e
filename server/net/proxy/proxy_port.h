#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/net/listen_address.h"
#include "server/net/passed_client.h"
#include "server/net/shared_settings.h"

namespace redraft::proxy {

// The port at which a node looks like one plain Redis, whoever leads (docs/develop/connect.md): each client gets a
// connection of its own to the leader. All of it runs on one thread, which talks to the nodes as a client and shares
// only SharedSettings with its own node.
class ProxyPort {
 public:
  struct Options {
    std::vector<net::ListenAddress> addresses;
    std::vector<net::ListenAddress> tls_addresses;
    std::string unix_socket;  // a path; empty: none
    std::uint32_t unix_socket_permissions = 0;
    std::uint32_t backlog = 511;
    bool probes_leader = false;  // for `error`
    std::string node;            // what net::Server::listen_to_proxy gave
  };
  // Errors are sentences for the operator. `settings` outlives the port.
  [[nodiscard]] static Result<std::unique_ptr<ProxyPort>> open(const Options& options,
                                                               const net::SharedSettings& settings);
  ~ProxyPort();
  ProxyPort(const ProxyPort&) = delete;
  ProxyPort& operator=(const ProxyPort&) = delete;

  // From any thread.
  void take(std::unique_ptr<net::PassedClient> client);
  // Why a new client would not be served, to follow "the proxy port", or an empty string. From any thread.
  [[nodiscard]] std::string error() const;

 private:
  class Thread;

  explicit ProxyPort(std::unique_ptr<Thread> thread);

  std::unique_ptr<Thread> thread_;
};

}  // namespace redraft::proxy
