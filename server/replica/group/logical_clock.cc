#include "server/replica/group/logical_clock.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <vector>

namespace redraft::replica {
namespace {

// Wall clocks count as agreeing if they are this close, as those on one network normally are.
constexpr std::int64_t kAgreement_ms = 2'000;
// Slewing removes an error up to these sizes, and a larger one changes the offset. An absolute expiry time that comes
// early gives a lock to a second holder, so that limit is below the smallest step of a time daemon. A late one gets
// more tolerance, because a new leader's clock lags by a message's delay, and a new offset changes every key's
// EXPIRETIME.
constexpr std::int64_t kEarlyMax_ms = 50;
constexpr std::int64_t kLateMax_ms = 200;
// A difference of two clocks that are rounded to milliseconds is uncertain by this much.
constexpr std::int64_t kRounding_ms = 2;
// The wall clocks must disagree with the logged offset for this long, so that a brief clock error changes nothing.
constexpr std::uint64_t kBelievedAfter_us = 4'000'000;

std::int64_t offset_ms(std::uint64_t wall_ms, std::uint64_t monotonic_us) {
  return static_cast<std::int64_t>(wall_ms) - static_cast<std::int64_t>(monotonic_us / 1000);
}

// `lag_ms` is wall time minus the logical clock and the offset.
bool is_tolerable(std::int64_t lag_ms) {
  return lag_ms >= -kEarlyMax_ms && lag_ms <= kLateMax_ms;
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

void LogicalClock::peer_wall(std::uint64_t node, std::uint64_t wall_ms, std::uint64_t not_before_us, Time now) {
  peer_offsets_[node] = {.least_ms = offset_ms(wall_ms, now.monotonic_us),
                         .most_ms = offset_ms(wall_ms, std::min(not_before_us, now.monotonic_us))};
}

std::uint64_t LogicalClock::agreed_wall_ms(Time now, std::size_t voters) const {
  const std::int64_t own_ms = offset_ms(now.wall_ms, now.monotonic_us);
  std::optional<std::int64_t> earliest_ms;
  const auto consider = [&](std::int64_t first_ms) {
    const auto agrees = [first_ms](std::int64_t other_ms) {
      return other_ms >= first_ms && other_ms - first_ms <= kAgreement_ms;
    };
    std::size_t count = agrees(own_ms) ? 1 : 0;
    for (const auto& [node, offset] : peer_offsets_) count += agrees(offset.least_ms) ? 1 : 0;
    if (count > voters / 2) earliest_ms = std::min(first_ms, earliest_ms.value_or(first_ms));
  };
  consider(own_ms);
  for (const auto& [node, offset] : peer_offsets_) consider(offset.least_ms);
  if (!earliest_ms) return 0;
  return static_cast<std::uint64_t>(*earliest_ms + static_cast<std::int64_t>(now.monotonic_us / 1000));
}

// The median of the wall clocks is not below what a majority has surely reached, and not above what a majority has
// surely not passed. Between those bounds this node's own clock is the best guess, because it is read without a delay.
std::optional<std::int64_t> LogicalClock::own_wall_error_ms(Time now, std::size_t voters) const {
  const std::int64_t own_ms = offset_ms(now.wall_ms, now.monotonic_us);
  std::vector least_ms{own_ms};
  std::vector most_ms{own_ms};
  for (const auto& [node, offset] : peer_offsets_) {
    least_ms.push_back(offset.least_ms - kRounding_ms);
    most_ms.push_back(offset.most_ms + kRounding_ms);
  }
  if (least_ms.size() <= voters / 2) return std::nullopt;
  std::ranges::sort(least_ms, std::greater{});
  std::ranges::sort(most_ms);
  return own_ms - std::min(std::max(own_ms, least_ms[voters / 2]), most_ms[voters / 2]);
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
  own_wall_error_ms_ = 0;
}

std::uint64_t LogicalClock::read_ms(Time now) {
  const std::uint64_t elapsed_us = now.monotonic_us - std::min(monotonic_us_, now.monotonic_us);
  monotonic_us_ = std::max(monotonic_us_, now.monotonic_us);
  clock_us_ += elapsed_us;
  // The wall clock is rounded down to milliseconds, so any time within its millisecond is right.
  const std::int64_t wall_us = (static_cast<std::int64_t>(now.wall_ms) - own_wall_error_ms_ - wall_offset_ms_) * 1000;
  const auto own_us = static_cast<std::int64_t>(clock_us_);
  const std::int64_t lag_us = std::clamp(own_us, wall_us, wall_us + 999) - own_us;
  // Compute the largest correction that slewing may apply for the elapsed time. Up to a microsecond that is not used
  // carries over to the next call.
  slew_ppm_us_ += elapsed_us * drift_max_ppm_;
  const auto slew_max_us = static_cast<std::int64_t>(slew_ppm_us_ / 1'000'000);
  // Do not slew towards a wall clock that has jumped.
  const std::int64_t slew_us = is_tolerable(lag_us / 1000) ? std::clamp(lag_us, -slew_max_us, slew_max_us) : 0;
  clock_us_ += static_cast<std::uint64_t>(slew_us);
  slew_ppm_us_ =
      std::min<std::uint64_t>(slew_ppm_us_ - static_cast<std::uint64_t>(std::abs(slew_us)) * 1'000'000, 1'000'000);
  return clock_us_ / 1000;
}

std::optional<std::int64_t> LogicalClock::better_wall_offset(Time now, std::size_t voters) {
  const std::optional<std::int64_t> error_ms = own_wall_error_ms(now, voters);
  own_wall_error_ms_ = error_ms.value_or(0);
  const std::int64_t offset_ms =
      static_cast<std::int64_t>(now.wall_ms) - own_wall_error_ms_ - static_cast<std::int64_t>(read_ms(now));
  if (!error_ms || is_tolerable(offset_ms - wall_offset_ms_)) {
    off_since_us_ = 0;
    return std::nullopt;
  }
  if (off_since_us_ == 0) off_since_us_ = now.monotonic_us;
  if (now.monotonic_us < off_since_us_ + kBelievedAfter_us) return std::nullopt;
  return offset_ms;
}

}  // namespace redraft::replica
