#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

#include "raft/types.h"
#include "server/store/store.h"

namespace redraft::replica {

// Tracks the newest clock in any entry that this node has proposed, received or applied. A new leader's LogicalClock
// continues from that value (docs/internals/decisions/0012-clock-lag.md).
class LoggedClock {
 public:
  // Recovers the clock from the snapshot's store and the entries after it, and returns the newest wall clock offset in
  // them. The next leader may need both before these entries are applied.
  [[nodiscard]] std::int64_t recover(const store::Store& store, const std::deque<raft::Entry>& entries);
  void note(std::uint64_t clock_ms) { newest_ms_ = std::max(newest_ms_, clock_ms); }
  [[nodiscard]] std::uint64_t newest_ms() const { return newest_ms_; }

 private:
  std::uint64_t newest_ms_ = 0;
};

}  // namespace redraft::replica
