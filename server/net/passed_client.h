#pragma once

#include <memory>
#include <string>

#include "base/unique_fd.h"
#include "server/net/tls/codec.h"

namespace redraft::net {

// A connection that is being passed from the main port to the proxy thread (`redirect-mode proxy`). None of its
// commands has run.
struct PassedClient {
  UniqueFd fd;
  std::unique_ptr<tls::Codec> tls;  // null on a plain connection
  std::string input;                // everything that the client has sent so far
  bool local = false;
  bool half_closed = false;
};

}  // namespace redraft::net
