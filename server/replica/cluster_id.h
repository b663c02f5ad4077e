#pragma once

#include <array>
#include <cstdint>

#include "base/hex.h"

namespace redraft::replica {

using ClusterId = std::array<std::uint8_t, 20>;  // all zeros if this node has no cluster yet; print it with `to_hex`

}  // namespace redraft::replica
