#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/reply_reader.h"
#include "server/client/blocking_client.h"
#include "server/client/cluster_identity.h"
#include "server/client/errors.h"
#include "server/http/info.h"

namespace redraft::client {

using Request = std::vector<std::string>;

// How long a transfer of data may stall.
inline constexpr std::chrono::seconds kTransferTimeout{30};

// How a tool logs in at a server, and which servers it accepts.
struct Login {
  std::string user;
  std::string password;
  std::shared_ptr<const net::tls::Context> tls;  // null without TLS
  // If set, only a node that this cluster has in this shard is accepted.
  std::shared_ptr<const ClusterIdentity> cluster;
  std::uint64_t shard = ClusterIdentity::kAnyShard;
  // Keeps the connection at the node even with `redirect-mode proxy`, where it would wait for a leader.
  bool stays_at_node = false;

  // Accepts only the nodes of the cluster that `info` describes, if it describes one.
  void expect_cluster_of(const http::Info& info);
};

// A server, and how to connect to it.
struct Endpoint {
  ServerAddress address{"127.0.0.1", "6379"};
  Login login;
  std::chrono::seconds query_timeout{3};
  std::chrono::seconds change_timeout{60};
};

// A logged-in connection to a node or a Redis. The server's error replies become errors (errors.h). After any other
// error the connection is closed.
class Client {
 public:
  [[nodiscard]] static Result<Client> open(const Endpoint& endpoint);
  void set_timeout(std::chrono::milliseconds timeout) { connection_.set_timeout(static_cast<int>(timeout.count())); }
  void close() { connection_.close(); }
  [[nodiscard]] bool connected() const { return connection_.connected(); }

  [[nodiscard]] Result<resp::Reply> call(const Request& request);
  // Sends the requests as a pipeline. Error replies are returned as replies.
  [[nodiscard]] Result<std::vector<resp::Reply>> call_all(const std::vector<Request>& requests);
  // For pipelines and streams: `send` takes encoded requests, and `receive` waits for the next reply.
  [[nodiscard]] Status send(std::string_view bytes);
  [[nodiscard]] Result<resp::Reply> receive() { return checked(connection_.receive()); }

  // Returns the sections of INFO that describe the node's cluster, or nothing if the server refuses INFO.
  [[nodiscard]] Result<http::Info> describe();
  // Without a section, returns the default sections.
  [[nodiscard]] Result<http::Info> info(std::string_view section = {});
  // Returns an empty string for a directive that the server does not have.
  [[nodiscard]] Result<std::string> setting(std::string_view name);
  [[nodiscard]] Status set(std::string_view name, std::string_view value);

 private:
  explicit Client(const Endpoint& endpoint) : tls_(endpoint.login.tls), connection_(tls_.get()) {}

  [[nodiscard]] Status log_in(const Endpoint& endpoint);

  std::shared_ptr<const net::tls::Context> tls_;
  BlockingClient connection_;
};

}  // namespace redraft::client
