#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/result.h"

namespace redraft::json {

// Limits work by counting steps, so that every node stops at the same point. A step takes about 10 ns: a visit to one
// value, or 16 bytes of text. The budget also gives long work its yield points.
class Budget {
 public:
  static constexpr std::uint64_t kUnlimited = ~std::uint64_t{0};

  explicit Budget(std::uint64_t steps_max = kUnlimited) : steps_max_(steps_max) {}
  // `on_yield` is called about once a millisecond. It must not change any document.
  Budget(std::uint64_t steps_max, std::function<void()> on_yield)
      : steps_max_(steps_max), yield_(std::move(on_yield)) {}

  // Returns false once the budget is exhausted.
  bool spend(std::uint64_t steps) {
    spent_ += steps;
    if (spent_ >= next_yield_) [[unlikely]] {
      next_yield_ = spent_ + kStepsBetweenYields;
      yield();
    }
    return !exhausted();
  }
  bool spend_on_text(std::uint64_t bytes) { return spend(1 + bytes / 16); }
  void exhaust() { steps_max_ = 0, ++spent_; }
  void yield() const {
    if (yield_) yield_();
  }
  [[nodiscard]] bool exhausted() const { return spent_ > steps_max_; }
  [[nodiscard]] std::uint64_t spent() const { return spent_; }

 private:
  static constexpr std::uint64_t kStepsBetweenYields = 1 << 16;

  std::uint64_t steps_max_;
  std::uint64_t spent_ = 0;
  std::uint64_t next_yield_ = kStepsBetweenYields;
  std::function<void()> yield_;
};

// Limits on working memory count nominal bytes, which are the same on every node.
inline constexpr std::uint64_t kNoMemoryMax = ~std::uint64_t{0};

[[nodiscard]] inline Error too_many_steps() {
  return {ErrorCode::kInvalid, "the path needs too many steps on this document"};
}

// This is the only error of this module with the code kNoSpace.
[[nodiscard]] inline Error too_much_memory() {
  return {ErrorCode::kNoSpace, "the command needs too much working memory"};
}

}  // namespace redraft::json
