#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/reply_reader.h"
#include "server/client/errors.h"
#include "server/client/login.h"
#include "server/http/info.h"

namespace redraft::client {

using Request = std::vector<std::string>;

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
  [[nodiscard]] bool connected() const { return connection_.connected(); }

  [[nodiscard]] Result<resp::Reply> call(const Request& request);
  // Sends the requests as a pipeline. Error replies are returned as replies.
  [[nodiscard]] Result<std::vector<resp::Reply>> call_all(const std::vector<Request>& requests);
  // Waits for a message that no request has asked for, such as a line of MONITOR.
  [[nodiscard]] Result<resp::Reply> receive() { return connection_.receive(); }
  // Without a section, returns the default sections.
  [[nodiscard]] Result<http::Info> info(std::string_view section = {});
  // Returns an empty string for a directive that the server does not have.
  [[nodiscard]] Result<std::string> setting(std::string_view name);
  [[nodiscard]] Status set(std::string_view name, std::string_view value);

 private:
  explicit Client(const Endpoint& endpoint) : tls_(endpoint.login.tls), connection_(tls_.get()) {}

  std::shared_ptr<const net::tls::Context> tls_;
  BlockingClient connection_;
};

}  // namespace redraft::client
