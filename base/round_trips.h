#pragma once

#include <algorithm>
#include <cstdint>

namespace redraft {

// The round-trip times that were measured to one process. A sample includes the delays in both event loops, so the
// shortest recent one is the best estimate of the network's share.
class RoundTrips {
 public:
  RoundTrips() = default;
  explicit RoundTrips(std::uint64_t period_us) : period_us_(period_us) {}

  void add(std::uint64_t sample_us, std::uint64_t now_us) {
    newest_us_ = sample_us;
    if (now_us >= period_ends_us_) {
      previous_min_us_ = current_min_us_;
      current_min_us_ = kNone;
      period_ends_us_ = now_us + period_us_;
    }
    current_min_us_ = std::min(current_min_us_, sample_us);
  }

  // Both are 0 before the first sample.
  [[nodiscard]] std::uint64_t newest_us() const { return newest_us_; }
  // The minimum over the last one to two periods, which are minutes by default.
  [[nodiscard]] std::uint64_t shortest_us() const { return std::min({newest_us_, current_min_us_, previous_min_us_}); }

 private:
  static constexpr std::uint64_t kNone = ~std::uint64_t{0};

  std::uint64_t period_us_ = 60'000'000;
  std::uint64_t newest_us_ = 0;
  std::uint64_t current_min_us_ = kNone;
  std::uint64_t previous_min_us_ = kNone;
  std::uint64_t period_ends_us_ = 0;
};

}  // namespace redraft
