#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace redraft::replica {

// Records when a connection's unparsed requests arrived, so that leaderless-wait can time them out. A position is a
// count of the bytes that the connection has sent. Only input that arrives while there is no leader is recorded: for
// earlier input, the timeout counts from when the leader was lost.
class ArrivalTimes {
 public:
  // Records that the input starting at position `begin` has just arrived. `unparsed` earlier bytes are still buffered.
  void received(std::uint64_t begin, std::size_t unparsed, std::uint64_t now_us) {
    if (now_us < backlog_until_us_) return;
    if (unparsed == 0) marks_.clear();
    if (marks_.empty() || now_us > marks_.back().time_us) marks_.push_back({begin, now_us + kResolution_us});
  }

  // Returns the arrival time of the request that ends at position `end`, or 0 if none was recorded. `end` must not
  // decrease from one call to the next.
  [[nodiscard]] std::uint64_t of_request(std::uint64_t end) {
    const auto later = std::ranges::find_if(marks_, [end](const Mark& mark) { return mark.begin >= end; });
    if (later == marks_.begin()) return 0;
    marks_.erase(marks_.begin(), later - 1);
    return marks_.front().time_us;
  }

  // Call this when a request is refused because no leader appeared within leaderless-wait. `unparsed` is the size of
  // the connection's buffered input. If that is large, the host has stopped reading the socket, so the rest of a long
  // pipeline is older than it will look. Input that follows without a pause then keeps the last recorded arrival time.
  void refused(std::size_t unparsed, std::uint64_t now_us) {
    if (unparsed >= kBacklogBytes || now_us < backlog_until_us_) backlog_until_us_ = now_us + kPause_us;
  }

 private:
  static constexpr std::uint64_t kResolution_us = 5000;  // arrival times are rounded up, so no timeout is early
  static constexpr std::size_t kBacklogBytes = std::size_t{512} << 10;
  static constexpr std::uint64_t kPause_us = 250'000;

  struct Mark {
    std::uint64_t begin;
    std::uint64_t time_us;
  };
  std::vector<Mark> marks_;  // in the order of the input
  std::uint64_t backlog_until_us_ = 0;
};

}  // namespace redraft::replica
