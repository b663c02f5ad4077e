#pragma once

#include <cstdint>

namespace redraft::replica {

// CLIENT ID. A group knows the clients that wait for it by this number alone, so a client may leave at any time.
using SessionId = std::uint64_t;
inline constexpr SessionId kNoSession = 0;

}  // namespace redraft::replica
