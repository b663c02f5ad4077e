#pragma once

#include <cstdint>

#include "base/random.h"

namespace redraft::raft {

// Returns a number in [0, bound), or 0 if `bound` is 0. The modulo bias is far too small to affect a timer.
[[nodiscard]] inline std::uint32_t random_ticks(Random& random, std::uint32_t bound) {
  return bound == 0 ? 0 : static_cast<std::uint32_t>(random.next() % bound);
}

}  // namespace redraft::raft
