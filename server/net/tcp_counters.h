#pragma once

#include "server/replica/host.h"

namespace redraft::net {

// Returns zeros if the kernel has no counters for the socket.
[[nodiscard]] replica::LinkCounters read_tcp_counters(int fd);

}  // namespace redraft::net
