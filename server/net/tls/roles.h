#pragma once

#include <cstdint>
#include <string>

#include "server/net/tls/context.h"

namespace redraft::net::tls {

// A purpose for which a process uses its certificates. The other nodes are assumed to trust the same CAs.
enum class Role : std::uint8_t {
  kServer,  // for clients, which may trust other CAs
  kNode,    // for other nodes and proxies that connect to it
  kClient,  // of other nodes
};

// Plays a handshake in memory. Returns why it fails, or an empty string. The certificates may have expired.
[[nodiscard]] std::string try_role(const Context& context, Role role);

}  // namespace redraft::net::tls
