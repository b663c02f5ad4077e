#pragma once

#include <cstdint>

namespace redraft::replica {

// The value of CLIENT ID. A group refers to waiting clients only by this number, so a client may disconnect at any
// time.
using SessionId = std::uint64_t;
inline constexpr SessionId kNoSession = 0;

}  // namespace redraft::replica
