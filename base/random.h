#pragma once

#include <concepts>
#include <cstdint>

namespace redraft {

// The output function of SplitMix64. It maps consecutive numbers to unrelated ones.
[[nodiscard]] constexpr std::uint64_t mix(std::uint64_t number) {
  number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9u;
  number = (number ^ (number >> 27)) * 0x94d049bb133111ebu;
  return number ^ (number >> 31);
}

// SplitMix64 (Steele, Lea, Flood 2014). Unlike the distributions of std, it gives the same numbers for a seed on every
// machine and with every library. Commands draw random numbers from an entry's seed, so the output must never change
// (pitfall G1).
class Random {
  __extension__ using Wide = unsigned __int128;

 public:
  explicit Random(std::uint64_t seed) : state_(seed) {}

  [[nodiscard]] std::uint64_t next() { return mix(state_ += 0x9e3779b97f4a7c15u); }

  // Returns a uniform number in [0, bound), or 0 if `bound` is 0. Uses Lemire's multiplication, whose bias is at most
  // bound / 2^64.
  template <std::integral Number>
  [[nodiscard]] Number below(Number bound) {
    return static_cast<Number>((static_cast<Wide>(next()) * bound) >> 64);
  }

 private:
  std::uint64_t state_;
};

}  // namespace redraft
