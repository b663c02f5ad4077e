#pragma once

#include <cstdint>

#include "server/replica/host.h"

namespace redraft::replica {

// The share of a turn that one kind of work gets. What a client can make long looks at it between its pieces, stops
// when it is over, and goes on in the next turn: meanwhile everybody else had theirs.
class Slice {
 public:
  explicit Slice(const Host& host) : host_(host), end_us_(host.monotonic_us() + kLength_us) {}
  [[nodiscard]] bool over() const { return host_.monotonic_us() >= end_us_; }

 private:
  static constexpr std::uint64_t kLength_us = 2000;

  const Host& host_;
  std::uint64_t end_us_;
};

}  // namespace redraft::replica
