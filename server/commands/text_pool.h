#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <string_view>
#include <vector>

#include "server/commands/keyspace.h"

namespace redraft::commands {

// An arena for copies of up to millions of strings, with one allocation for thousands of them. The copies keep their
// addresses until `release`.
class TextPool {
 public:
  [[nodiscard]] std::string_view keep(std::string_view text) {
    if (text.empty()) return {};
    if (text.size() > left_) add_block(text.size());
    char* const to = next_;
    std::memcpy(to, text.data(), text.size());
    next_ += text.size();
    left_ -= text.size();
    return {to, text.size()};
  }
  void release(Context& context) { commands::release(context, blocks_); }

 private:
  static constexpr std::size_t kBlock = std::size_t{64} << 10;

  void add_block(std::size_t size) {
    left_ = std::max(size, kBlock);
    blocks_.push_back(std::make_unique_for_overwrite<char[]>(left_));
    next_ = blocks_.back().get();
  }

  std::vector<std::unique_ptr<char[]>> blocks_;
  char* next_ = nullptr;  // the next free byte in the newest block
  std::size_t left_ = 0;
};

}  // namespace redraft::commands
