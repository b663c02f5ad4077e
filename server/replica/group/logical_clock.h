#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "server/replica/host.h"

namespace redraft::replica {

// The clock that decides expiry. The leader stamps it into every entry (architecture, section 6; compare ClusterClock
// in logcabin/logcabin:Server/RaftConsensus.h). It starts at the last clock in the log, advances with monotonic time
// that includes suspends, is slewed towards wall time, and never goes back, pauses or jumps.
//
// All wall clocks may be wrong at the same time, so this clock need not equal wall time. The log records the offset
// between the two, which is used to translate the absolute times that clients give
// (docs/internals/decisions/0012-clock-lag.md).
class LogicalClock {
 public:
  explicit LogicalClock(std::uint32_t drift_max_ppm) : drift_max_ppm_(drift_max_ppm) {}

  // ---- Every node tracks the leader's clock, so that time without a leader counts towards every TTL.

  // Records the leader's clock, or a peer's estimate of it, from a status message that has just arrived. The highest
  // value wins, because a delayed message shows less than the actual clock.
  void heard(std::uint64_t clock_ms, Time now);
  // Returns this process's estimate of the leader's clock, or 0 if there is none. The estimate is never too high.
  [[nodiscard]] std::uint64_t known_ms(Time now) const { return known_us(now) / 1000; }

  // Records a voter's wall clock, which it has read between this node's monotonic time `not_before_us` and `now`.
  void peer_wall(std::uint64_t node, std::uint64_t wall_ms, std::uint64_t not_before_us, Time now);
  void forget_peer(std::uint64_t node) { peer_offsets_.erase(node); }

  // Sets the offset (wall time minus this clock) that the log records.
  void set_wall_offset(std::int64_t offset_ms) { wall_offset_ms_ = offset_ms; }

  // ---- On the leader

  // Called when this node becomes the leader. `last_ms` is the newest clock in its log, or 0 if the log is empty. If no
  // voter has heard the previous leader's clock since starting, the elapsed time is taken from the wall clocks on which
  // a majority agrees.
  void lead(std::uint64_t last_ms, Time now, std::size_t voters);
  // Returns the leader's clock in milliseconds. Valid only after `lead`. The result never decreases.
  [[nodiscard]] std::uint64_t read_ms(Time now);
  // Returns a new offset if the wall clocks of a majority have disagreed with the current one for several seconds. Call
  // it about once a second.
  [[nodiscard]] std::optional<std::int64_t> better_wall_offset(Time now, std::size_t voters);

 private:
  // The bounds of a peer's wall clock minus this node's monotonic clock. Storing differences keeps values that arrived
  // at different times comparable.
  struct PeerOffset {
    std::int64_t least_ms = 0;
    std::int64_t most_ms = 0;
  };

  [[nodiscard]] std::uint64_t known_us(Time now) const;
  // Returns the earliest of the wall clocks on which a majority agrees, or 0 if there is no such majority.
  [[nodiscard]] std::uint64_t agreed_wall_ms(Time now, std::size_t voters) const;
  // Returns how far this node's wall clock is ahead of the voters' median, or nothing unless a majority is known.
  [[nodiscard]] std::optional<std::int64_t> own_wall_error_ms(Time now, std::size_t voters) const;

  std::uint32_t drift_max_ppm_;
  std::uint64_t clock_us_ = 0;      // 0 if unknown
  std::uint64_t monotonic_us_ = 0;  // the monotonic time at which clock_us_ was correct
  std::uint64_t slew_ppm_us_ = 0;   // slew allowance left over, in millionths of a microsecond
  std::int64_t wall_offset_ms_ = 0;
  // The time at which a majority's wall clocks began to disagree with `wall_offset_ms_`; 0 if they agree.
  std::uint64_t off_since_us_ = 0;
  std::int64_t own_wall_error_ms_ = 0;  // as of the last `better_wall_offset`
  std::map<std::uint64_t, PeerOffset> peer_offsets_;
};

}  // namespace redraft::replica
