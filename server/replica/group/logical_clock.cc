#include "server/replica/group/logical_clock.h"

#include <algorithm>
#include <cstdlib>

namespace redraft::replica {
namespace {

// Wall clocks count as agreeing if they are this close, as those on one network normally are.
constexpr std::int64_t kAgreement_ms = 2'000;
// The wall clock offset may be wrong by this much before it is corrected. The value exceeds kAgreement_ms, by which the
// agreed wall time can jump when a different node's clock becomes the earliest.
constexpr std::int64_t kOffsetMax_ms = 3'000;
// The wall clocks must disagree with the logged offset for this long, so that a brief clock error changes nothing.
constexpr std::uint64_t kBelievedAfter_us = 4'000'000;

std::int64_t offset_ms(std::uint64_t wall_ms, Time now) {
  return static_cast<std::int64_t>(wall_ms) - static_cast<std::int64_t>(now.monotonic_us / 1000);
}

}  // namespace

// To keep the estimate from running ahead of the leader's clock, subtract the maximum drift three times: for the
// leader's monotonic clock, for the leader's slewing, and for this node's monotonic clock.
std::uint64_t LogicalClock::known_us(Time now) const {
  if (clock_us_ == 0) return 0;
  const std::uint64_t age_us = now.monotonic_us - std::min(monotonic_us_, now.monotonic_us);
  return clock_us_ + age_us - age_us * 3 * drift_max_ppm_ / 1'000'000;
}

void LogicalClock::heard(std::uint64_t clock_ms, Time now) {
  if (clock_ms * 1000 <= known_us(now)) return;
  clock_us_ = clock_ms * 1000;
  monotonic_us_ = now.monotonic_us;
}

void LogicalClock::peer_wall(std::uint64_t node, std::uint64_t wall_ms, Time now) {
  peer_offsets_ms_[node] = offset_ms(wall_ms, now);
}

std::uint64_t LogicalClock::agreed_wall_ms(Time now, std::size_t voters) const {
  const std::int64_t own_ms = offset_ms(now.wall_ms, now);
  std::optional<std::int64_t> earliest_ms;
  const auto consider = [&](std::int64_t first_ms) {
    const auto agrees = [first_ms](std::int64_t other_ms) {
      return other_ms >= first_ms && other_ms - first_ms <= kAgreement_ms;
    };
    std::size_t count = agrees(own_ms) ? 1 : 0;
    for (const auto& [node, offset] : peer_offsets_ms_) count += agrees(offset) ? 1 : 0;
    if (count > voters / 2) earliest_ms = std::min(first_ms, earliest_ms.value_or(first_ms));
  };
  consider(own_ms);
  for (const auto& [node, offset] : peer_offsets_ms_) consider(offset);
  if (!earliest_ms) return 0;
  return static_cast<std::uint64_t>(*earliest_ms + static_cast<std::int64_t>(now.monotonic_us / 1000));
}

void LogicalClock::lead(std::uint64_t last_ms, Time now, std::size_t voters) {
  std::uint64_t clock_us = known_us(now);
  if (clock_us == 0) {
    const std::uint64_t agreed_ms = agreed_wall_ms(now, voters);
    const std::uint64_t wall_ms = agreed_ms == 0 && last_ms == 0 ? now.wall_ms : agreed_ms;
    const std::int64_t clock_ms = static_cast<std::int64_t>(wall_ms) - wall_offset_ms_;
    if (wall_ms != 0 && clock_ms > 0) clock_us = static_cast<std::uint64_t>(clock_ms) * 1000;
  }
  clock_us_ = std::max(clock_us, last_ms * 1000);
  monotonic_us_ = now.monotonic_us;
  off_since_us_ = 0;
}

std::uint64_t LogicalClock::read_ms(Time now) {
  const std::uint64_t elapsed_us = now.monotonic_us - std::min(monotonic_us_, now.monotonic_us);
  monotonic_us_ = std::max(monotonic_us_, now.monotonic_us);
  clock_us_ += elapsed_us;
  // The wall clock is rounded down to milliseconds, so any time within its millisecond is right.
  const std::int64_t wall_us = (static_cast<std::int64_t>(now.wall_ms) - wall_offset_ms_) * 1000;
  const auto own_us = static_cast<std::int64_t>(clock_us_);
  const std::int64_t lag_us = std::clamp(own_us, wall_us, wall_us + 999) - own_us;
  // Compute the largest correction that slewing may apply for the elapsed time. Up to a microsecond that is not used
  // carries over to the next call.
  slew_ppm_us_ += elapsed_us * drift_max_ppm_;
  const auto slew_max_us = static_cast<std::int64_t>(slew_ppm_us_ / 1'000'000);
  // Do not slew towards a wall clock that is far off.
  const std::int64_t slew_us =
      std::abs(lag_us) <= kOffsetMax_ms * 1000 ? std::clamp(lag_us, -slew_max_us, slew_max_us) : 0;
  clock_us_ += static_cast<std::uint64_t>(slew_us);
  slew_ppm_us_ =
      std::min<std::uint64_t>(slew_ppm_us_ - static_cast<std::uint64_t>(std::abs(slew_us)) * 1'000'000, 1'000'000);
  return clock_us_ / 1000;
}

std::optional<std::int64_t> LogicalClock::better_wall_offset(Time now, std::size_t voters) {
  const std::uint64_t agreed_ms = agreed_wall_ms(now, voters);
  const std::int64_t offset_ms = static_cast<std::int64_t>(agreed_ms) - static_cast<std::int64_t>(read_ms(now));
  if (agreed_ms == 0 || std::abs(offset_ms - wall_offset_ms_) <= kOffsetMax_ms) {
    off_since_us_ = 0;
    return std::nullopt;
  }
  if (off_since_us_ == 0) off_since_us_ = now.monotonic_us;
  if (now.monotonic_us < off_since_us_ + kBelievedAfter_us) return std::nullopt;
  return offset_ms;
}

}  // namespace redraft::replica
