#pragma once

#include <unistd.h>

#include <memory>
#include <string>

#include "server/net/tls/codec.h"

namespace redraft::net {

// A connection of the main port on its way to the proxy's thread (`redirect-mode proxy`). Nothing of it has run.
struct PassedClient {
  PassedClient() = default;
  PassedClient(const PassedClient&) = delete;
  PassedClient& operator=(const PassedClient&) = delete;
  ~PassedClient() {
    if (fd >= 0) ::close(fd);
  }

  int fd = -1;                      // whoever takes it leaves -1
  std::unique_ptr<tls::Codec> tls;  // null on a plain connection
  std::string input;                // all that it has sent
  bool local = false;
  bool hung_up = false;
};

}  // namespace redraft::net
