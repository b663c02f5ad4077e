#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "server/replica/host.h"

namespace redraft::replica {

// The clock that decides expiry: the leader's, stamped into every entry (architecture, section 6; compare ClusterClock
// in logcabin/logcabin:Server/RaftConsensus.h). It starts at the last clock in the log, advances with suspend-counting
// monotonic time, is slewed towards wall time, and never goes back, stands still or jumps.
//
// Wall clocks may be wrong, all at once. So this clock need not show wall time: the log has the difference, and what
// clients mean by an absolute time is translated by it (docs/internals/decisions/0012-clock-lag.md).
class LogicalClock {
 public:
  explicit LogicalClock(std::uint32_t drift_max_ppm) : drift_max_ppm_(drift_max_ppm) {}

  // ---- Every node follows the leader's clock, so that the time without a leader counts for every deadline.

  // What a leader's clock showed, or what a peer knows of it, as told by a status that arrived now. The best word
  // counts: what was long on its way shows less than the clock is.
  void heard(std::uint64_t clock_ms, Time now);
  // The leader's clock as far as this process has heard of it; never ahead of it. 0: nothing.
  [[nodiscard]] std::uint64_t known_ms(Time now) const { return known_us(now) / 1000; }

  // What a peer's wall clock showed; `now` is when it arrived.
  void peer_wall(std::uint64_t node, std::uint64_t wall_ms, Time now);
  void forget_peer(std::uint64_t node) { peer_offsets_ms_.erase(node); }

  // Wall time less this clock, as the log has it.
  void set_wall_offset(std::int64_t offset_ms) { wall_offset_ms_ = offset_ms; }

  // ---- The leader's

  // This node leads from now on; `last_ms` is the newest clock in its log, 0 if that is empty. Where no voter has heard
  // of the last leader's clock since it started, the wall clocks on which a majority agrees tell how much time has
  // passed.
  void lead(std::uint64_t last_ms, Time now, std::size_t voters);
  // The leader's clock in milliseconds. Only after `lead`; monotone over calls.
  [[nodiscard]] std::uint64_t read_ms(Time now);
  // What the offset should be, if the wall clocks of a majority have said for some seconds that it is another one. To
  // be asked about once a second.
  [[nodiscard]] std::optional<std::int64_t> better_wall_offset(Time now, std::size_t voters);

 private:
  [[nodiscard]] std::uint64_t known_us(Time now) const;
  // The earliest of wall clocks on which a majority agrees; 0 if there is no such majority.
  [[nodiscard]] std::uint64_t agreed_wall_ms(Time now, std::size_t voters) const;

  std::uint32_t drift_max_ppm_;
  std::uint64_t clock_us_ = 0;      // 0: not known
  std::uint64_t monotonic_us_ = 0;  // when clock_us_ was right
  std::uint64_t slew_ppm_us_ = 0;   // less than a microsecond
  std::int64_t wall_offset_ms_ = 0;
  std::uint64_t off_since_us_ = 0;  // a majority's wall clocks have said since then that the offset is wrong; 0: do not
  // Wall clock minus monotonic clock of each peer as seen here, in milliseconds: comparable without being fresh.
  std::map<std::uint64_t, std::int64_t> peer_offsets_ms_;
};

}  // namespace redraft::replica
