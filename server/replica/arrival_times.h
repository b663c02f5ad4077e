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
    if (unparsed == 0 && now_us >= refused_us_ + kPause_us) refuses_pipeline_ = false;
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
  // the connection's buffered input, and `consumed` that of the request. If much follows the request, the client is
  // sending a long pipeline, whose rest is held up by this node and is older than it will look.
  void refused(std::size_t unparsed, std::size_t consumed, std::uint64_t now_us) {
    refuses_pipeline_ = refuses_pipeline_ || unparsed - consumed >= kLongPipelineBytes;
    refused_us_ = now_us;
  }
  // Returns true if the next request belongs to a long pipeline that has already waited in vain. Such a pipeline ends
  // when all its requests are answered and the client then pauses.
  [[nodiscard]] bool refuses_pipeline() const { return refuses_pipeline_; }
  // Call this with the time at which the leader was lost. A wait for an earlier leader does not count.
  void forget_refusals_before(std::uint64_t time_us) {
    refuses_pipeline_ = refuses_pipeline_ && refused_us_ >= time_us;
  }

 private:
  static constexpr std::uint64_t kResolution_us = 5000;  // arrival times are rounded up, so no timeout is early
  static constexpr std::size_t kLongPipelineBytes = std::size_t{8} << 10;
  static constexpr std::uint64_t kPause_us = 2'000'000;

  struct Mark {
    std::uint64_t begin;
    std::uint64_t time_us;
  };
  std::vector<Mark> marks_;       // in the order of the input
  std::uint64_t refused_us_ = 0;  // when the last request was refused
  bool refuses_pipeline_ = false;
};

}  // namespace redraft::replica
