#pragma once

#include <cstddef>
#include <cstring>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "base/check.h"

namespace redraft::replica {

// A client's input buffer: the unparsed bytes in one contiguous block, followed by free space into which the host
// reads. The free space is not claimed until `received` is called, so a caller that asks for space and reads nothing
// has nothing to release.
class Input {
 public:
  [[nodiscard]] std::string_view unparsed() const { return {bytes_.get() + begin_, size()}; }
  [[nodiscard]] std::size_t size() const { return end_ - begin_; }
  [[nodiscard]] bool empty() const { return begin_ == end_; }
  [[nodiscard]] std::size_t capacity() const { return capacity_; }

  // Returns the free space, which stays valid until the buffer is next modified.
  [[nodiscard]] std::span<char> space() { return {bytes_.get() + end_, capacity_ - end_}; }
  // Makes `space` at least `more` bytes long.
  void reserve(std::size_t more) {
    if (capacity_ - end_ >= more) return;
    // Compact the buffer in place only if the consumed bytes are at least as many as the bytes to move, so that each
    // byte moves only a few times.
    if (begin_ >= size() && capacity_ - size() >= more) {
      std::memmove(bytes_.get(), bytes_.get() + begin_, size());
    } else {
      auto larger = std::make_unique_for_overwrite<char[]>(size() + more);
      if (!empty()) std::memcpy(larger.get(), bytes_.get() + begin_, size());
      bytes_ = std::move(larger);
      capacity_ = size() + more;
    }
    end_ = size();
    begin_ = 0;
  }

  // Records that `size` bytes were written to the front of `space`. Returns false, and does nothing, if `space` is
  // shorter.
  [[nodiscard]] bool received(std::size_t size) {
    if (size > capacity_ - end_) return false;
    end_ += size;
    return true;
  }
  // Discards the first `size` unparsed bytes, which must exist.
  void consume(std::size_t size) {
    ensure(size <= this->size(), "only what has come can be consumed");
    begin_ += size;
    if (empty()) begin_ = end_ = 0;
  }

  // Discards all content and frees the memory.
  void reset() { *this = Input(); }

  Input() = default;
  Input(const Input&) = delete;
  Input& operator=(const Input&) = delete;

 private:
  Input& operator=(Input&&) = default;

  std::unique_ptr<char[]> bytes_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;  // [begin_, end_) is unparsed
  std::size_t end_ = 0;
};

}  // namespace redraft::replica
