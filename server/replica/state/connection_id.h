#pragma once

#include <cstdint>

namespace redraft::replica {

// Identifies a client connection in the log (docs/internals/entry-payload.md): its node's boot number, and a number
// that is unique among the open connections of that boot. This number wraps around, unlike CLIENT ID (sessions.h).
struct ConnectionId {
  std::uint32_t boot = 0;
  std::uint32_t number = 0;

  [[nodiscard]] static constexpr ConnectionId from_log(std::uint64_t bits) {
    return {static_cast<std::uint32_t>(bits >> 32), static_cast<std::uint32_t>(bits)};
  }
  [[nodiscard]] constexpr std::uint64_t in_log() const { return std::uint64_t{boot} << 32 | number; }

  friend bool operator==(ConnectionId, ConnectionId) = default;
};

}  // namespace redraft::replica
