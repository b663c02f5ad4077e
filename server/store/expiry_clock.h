#pragma once

#include <algorithm>
#include <cstdint>

namespace redraft::store {

// The clock that decides what has expired. It is the time of the last applied entry and, during a read, the leader's
// time.
struct ExpiryClock {
  std::uint64_t applied_ms = 0;
  std::uint64_t read_ms = 0;  // the leader's time during a read; 0 if no read is running
  // True if the source of REPLICAOF decides what has expired (see Store::follows).
  bool follows = false;
  // With import-mode, the applied time at which expiry was paused, otherwise 0. Keys that have expired since then stay,
  // and only reads do not see them, unless `read_sees_expired` is set.
  std::uint64_t paused_ms = 0;
  bool read_sees_expired = false;
  std::uint64_t rewound_ms = 0;  // if not 0, it takes the place of applied_ms (see Store::rewind)
  // Set when a read meets an expiry time between applied_ms and read_ms. The read's reply must then wait until an entry
  // with the later time is applied.
  mutable bool needs_entry = false;

  // Returns the latest expiry time of the keys that are gone for good, and may be freed.
  [[nodiscard]] std::uint64_t expired_until() const {
    const std::uint64_t until_ms = paused_ms != 0 ? paused_ms : applied_ms;
    return rewound_ms != 0 ? std::min(rewound_ms, until_ms) : until_ms;
  }
  // Returns the latest expiry time that counts as passed.
  [[nodiscard]] std::uint64_t passed_until() const {
    if (follows) return read_ms;
    return read_sees_expired ? expired_until() : std::max(expired_until(), read_ms);
  }
  [[nodiscard]] bool has_passed(std::uint64_t deadline_ms) const {
    if (deadline_ms == 0 || deadline_ms > passed_until()) return false;
    if (!follows && deadline_ms > applied_ms) needs_entry = true;
    return true;
  }
};

}  // namespace redraft::store
