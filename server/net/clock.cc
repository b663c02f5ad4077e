#include "server/net/clock.h"

#include <time.h>

namespace redraft::net {

replica::Time read_clocks() {
  const std::uint64_t monotonic_us = read_monotonic_us();
  timespec wall{};
  clock_gettime(CLOCK_REALTIME, &wall);
  return {
      .monotonic_us = monotonic_us,
      .wall_ms = static_cast<std::uint64_t>(wall.tv_sec) * 1000 + static_cast<std::uint64_t>(wall.tv_nsec) / 1000000};
}

std::uint64_t read_monotonic_us() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return static_cast<std::uint64_t>(now.tv_sec) * 1000000 + static_cast<std::uint64_t>(now.tv_nsec) / 1000;
}

std::uint64_t read_measure_ns() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return static_cast<std::uint64_t>(now.tv_sec) * 1'000'000'000 + static_cast<std::uint64_t>(now.tv_nsec);
}

}  // namespace redraft::net
