#pragma once

#include <cstdint>

namespace redraft::replica {

// Which of its clients the proxy of a process serves. It dismisses the others: each gets the replies to the requests
// that have run, and is then closed.
enum class ProxyMode : std::uint8_t {
  kServing,
  kDrained,  // only the clients that `redirect-mode proxy` has passed on from the main port
  kStopping,
};

}  // namespace redraft::replica
