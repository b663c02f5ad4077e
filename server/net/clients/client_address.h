#pragma once

#include <string>

#include "server/net/handle.h"
#include "server/replica/session.h"

namespace redraft::net {

// Returns the addresses of an accepted socket, as CLIENT LIST shows them. `unix_path` is empty for TCP.
[[nodiscard]] replica::ClientAddress client_address_of(const UniqueStream& socket, const std::string& unix_path);

}  // namespace redraft::net
