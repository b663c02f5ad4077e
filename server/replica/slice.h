#pragma once

#include <cstdint>

#include "server/replica/host.h"

namespace redraft::replica {

// The time that one kind of work may use in an event loop iteration. Work that a client can make arbitrarily long
// checks the slice between steps, stops when it is over, and continues in the next iteration, after all other work has
// had its share.
class Slice {
 public:
  static constexpr std::uint64_t kLength_us = 2000;

  explicit Slice(const Host& host, std::uint64_t length_us = kLength_us)
      : host_(host), end_us_(host.monotonic_us() + length_us) {}
  [[nodiscard]] bool over() const { return host_.monotonic_us() >= end_us_; }

 private:
  const Host& host_;
  std::uint64_t end_us_;
};

}  // namespace redraft::replica
