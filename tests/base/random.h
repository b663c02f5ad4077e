#pragma once

#include <cstdint>
#include <string>

#include "base/random.h"

namespace redraft::testing {

// How many of a test's seeds to run. A sanitizer makes each ten times slower, and the release build runs them all.
constexpr std::uint64_t seeds(std::uint64_t all) {
#ifdef REDRAFT_SANITIZED
  return (all + 3) / 4;
#else
  return all;
#endif
}

// The source of chance in tests and simulations. A seed repeats a test exactly.
class Random : public redraft::Random {
 public:
  using redraft::Random::Random;

  // In [0, bound); bound > 0.
  std::uint64_t below(std::uint64_t bound) { return next() % bound; }
  // In [low, high].
  std::uint64_t between(std::uint64_t low, std::uint64_t high) { return low + below(high - low + 1); }
  // Many small and few large ones: every order of magnitude up to `high` is as likely as any other.
  std::uint64_t skewed(std::uint64_t low, std::uint64_t high) {
    std::uint64_t top = low;
    while (top < high && chance(2, 3)) top = top * 2 + 1;
    return between(low, top < high ? top : high);
  }
  bool one_in(std::uint64_t whole) { return below(whole) == 0; }
  bool chance(std::uint64_t part, std::uint64_t whole) { return below(whole) < part; }
  std::string letters(std::size_t size) {
    std::string text(size, ' ');
    for (char& letter : text) letter = static_cast<char>('a' + below(26));
    return text;
  }
};

}  // namespace redraft::testing
