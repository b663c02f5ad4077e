#pragma once

#include <sys/socket.h>

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"

namespace redraft::http {

// An address to listen on. If it is `optional`, it is not an error when the machine does not have that address.
struct BindAddress {
  std::string text;  // the address as written in the configuration
  sockaddr_storage address{};
  bool optional = false;
};

// A node's HTTP port, which serves metrics, health checks and the status page (docs/operate/monitoring.md). The port is
// read-only. It runs on its own thread, which talks to the node as a client through the abstract unix socket named
// `node_socket`. That thread and the node share no memory, and neither waits for the other.
class HttpPort {
 public:
  // Opens the port and starts its thread. Error messages are written for the operator. `show_arguments` is the value of
  // the directive http-show-arguments.
  [[nodiscard]] static Result<std::unique_ptr<HttpPort>> open(const std::vector<BindAddress>& addresses,
                                                              std::string node_socket, bool show_arguments);
  ~HttpPort();
  HttpPort(const HttpPort&) = delete;
  HttpPort& operator=(const HttpPort&) = delete;

 private:
  class Thread;

  explicit HttpPort(std::unique_ptr<Thread> thread);

  std::unique_ptr<Thread> thread_;
};

}  // namespace redraft::http
