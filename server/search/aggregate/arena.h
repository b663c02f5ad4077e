#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

#include "server/search/aggregate/budget.h"

namespace redraft::search::aggregate {

// Keeps many small strings in few blocks, so that millions of rows are freed without a stall.
class Arena {
 public:
  explicit Arena(Budget& budget) : budget_(&budget) {}

  // Returns a copy that is valid until `clear`.
  [[nodiscard]] std::string_view copy(std::string_view bytes) {
    if (blocks_.empty() || blocks_.back().capacity() - blocks_.back().size() < bytes.size()) {
      const std::size_t size = std::max(bytes.size(), std::clamp(held_, kBlockMin, kBlockMax));
      blocks_.emplace_back().reserve(size);
      held_ += size;
      budget_->hold(size);
    }
    budget_->charge(1, bytes.size());
    std::string& block = blocks_.back();
    block.append(bytes);
    return std::string_view(block).substr(block.size() - bytes.size());
  }

  void clear() {
    blocks_.clear();
    budget_->release(std::exchange(held_, 0));
  }

 private:
  static constexpr std::size_t kBlockMin = 256;
  static constexpr std::size_t kBlockMax = std::size_t{1} << 20;

  Budget* budget_;
  std::deque<std::string> blocks_;
  std::size_t held_ = 0;
};

}  // namespace redraft::search::aggregate
