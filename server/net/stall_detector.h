#pragma once

#include <cstdint>

namespace redraft::net {

// Classifies an event loop as healthy, busy or blocked, from periodic samples. The loop is stalled while it handles no
// peer messages. A stalled loop is busy if its thread uses CPU time, and blocked otherwise. The caller reads the
// clocks.
class StallDetector {
 public:
  struct Sample {
    std::uint64_t now_us = 0;
    std::uint64_t progress = 0;  // changes whenever the loop has served its peers
    std::uint64_t cpu_ns = 0;    // CPU time that the event loop's thread has used
  };
  enum class State : std::uint8_t {
    kServing,
    kBusy,       // stalled, and has used CPU time since the previous sample
    kBlocked,    // stalled, and has used no CPU time since the previous sample
    kOverLimit,  // stalled for longer than the limit, whether busy or blocked
  };

  explicit StallDetector(std::uint64_t limit_us) : limit_us_(limit_us) {}

  [[nodiscard]] State observe(const Sample& sample) {
    const Sample previous = last_;
    last_ = sample;
    if (previous.now_us == 0 || sample.progress != previous.progress) {
      served_us_ = sample.now_us;
      return State::kServing;
    }
    if (stalled_us() > limit_us_) return State::kOverLimit;
    return sample.cpu_ns != previous.cpu_ns ? State::kBusy : State::kBlocked;
  }

  // How long the loop had been stalled at the last sample.
  [[nodiscard]] std::uint64_t stalled_us() const { return last_.now_us - served_us_; }

 private:
  std::uint64_t limit_us_;
  Sample last_;
  std::uint64_t served_us_ = 0;  // time of the last sample that showed progress
};

}  // namespace redraft::net
