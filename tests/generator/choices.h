#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <span>

#include "base/random.h"

namespace redraft::generator {

// The source of every decision that the generator makes: a seed, or the input of a coverage-guided fuzzer.
class Choices {
 public:
  explicit Choices(std::uint64_t seed) : random_(seed) {}
  // `bytes` must outlive this object. When the bytes are used up, the choices come from a fixed pseudo-random sequence.
  explicit Choices(std::span<const std::uint8_t> bytes) : random_(0), bytes_(bytes), from_bytes_(true) {}

  // Returns whether the fuzzer's input is used up. Always false if the choices come from a seed.
  [[nodiscard]] bool exhausted() const { return from_bytes_ && bytes_.empty(); }

  // Returns a number in [0, bound). Consumes only as many input bytes as the bound needs.
  [[nodiscard]] std::uint64_t below(std::uint64_t bound) {
    if (bytes_.empty() || bound == 0) return random_.below(bound);
    std::uint64_t number = 0;
    for (std::uint64_t rest = bound - 1; rest > 0 && !bytes_.empty(); rest >>= 8) {
      number = number << 8 | bytes_.front();
      bytes_ = bytes_.subspan(1);
    }
    return number % bound;
  }
  // Returns a number from `low` to `high`, both included.
  [[nodiscard]] std::int64_t between(std::int64_t low, std::int64_t high) {
    return low + static_cast<std::int64_t>(below(static_cast<std::uint64_t>(high - low) + 1));
  }
  // Returns true with probability 1/count. A zero byte gives false, so that the most frequent byte in a fuzzer's input
  // selects the common case.
  [[nodiscard]] bool one_in(std::uint64_t count) { return below(count) == count - 1; }

  template <class Range>
  [[nodiscard]] const auto& pick(const Range& range) {
    return std::data(range)[below(std::size(range))];
  }
  [[nodiscard]] const char* pick(std::initializer_list<const char*> texts) {
    return texts.begin()[below(texts.size())];
  }

 private:
  Random random_;
  std::span<const std::uint8_t> bytes_;
  bool from_bytes_ = false;
};

}  // namespace redraft::generator
