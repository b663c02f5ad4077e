#pragma once

#include <cstdint>

namespace redraft::replica {

// A client's connection as the log names it (docs/internals/entry-payload.md): the start of its node, and a number that
// no other living connection of that start has. The numbers wrap, CLIENT ID does not (sessions.h).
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
