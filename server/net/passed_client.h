#pragma once

#include <unistd.h>

#include <memory>
#include <string>

#include "server/net/tls/codec.h"

namespace redraft::net {

// A connection that is being passed from the main port to the proxy thread (`redirect-mode proxy`). None of its
// commands has run.
struct PassedClient {
  PassedClient() = default;
  PassedClient(const PassedClient&) = delete;
  PassedClient& operator=(const PassedClient&) = delete;
  ~PassedClient() {
    if (fd >= 0) ::close(fd);
  }

  int fd = -1;                      // the new owner sets this to -1
  std::unique_ptr<tls::Codec> tls;  // null on a plain connection
  std::string input;                // everything that the client has sent so far
  bool local = false;
  bool hung_up = false;
};

}  // namespace redraft::net
