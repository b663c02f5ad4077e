#pragma once

#include <sys/socket.h>

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"

namespace redraft::http {

// Where to listen. `optional`: it is no error when the machine has no such address.
struct Door {
  std::string text;  // as configured
  sockaddr_storage address{};
  bool optional = false;
};

// The HTTP port of a node: metrics, health and the status page (docs/operate/monitoring.md). It reads and changes
// nothing. All of it runs on one thread of its own, which talks to the node as a client through `node_socket`, the name
// of an abstract unix socket; no memory is shared, and neither side waits for the other.
class HttpPort {
 public:
  // Errors are sentences for the operator. `show_arguments` is the directive http-show-arguments.
  [[nodiscard]] static Result<std::unique_ptr<HttpPort>> open(const std::vector<Door>& doors, std::string node_socket,
                                                              bool show_arguments);
  ~HttpPort();
  HttpPort(const HttpPort&) = delete;
  HttpPort& operator=(const HttpPort&) = delete;

 private:
  class Thread;

  explicit HttpPort(std::unique_ptr<Thread> thread);

  std::unique_ptr<Thread> thread_;
};

}  // namespace redraft::http
