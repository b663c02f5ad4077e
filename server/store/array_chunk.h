#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/part.h"
#include "server/store/record_body.h"

namespace redraft::store {

// Neighbouring elements of an Array, in index order, with their values back to back. A chunk holds at most kCountMax
// elements and kBytesMax bytes of values, or else a single larger value. Arguments named `at` are positions in the
// chunk.
class ArrayChunk {
 public:
  static constexpr std::uint64_t kIndexMax = std::numeric_limits<std::uint64_t>::max() - 1;
  static constexpr std::size_t kCountMax = 256;
  static constexpr std::size_t kBytesMax = 4096;

  [[nodiscard]] std::size_t count() const { return indexes_.size(); }
  [[nodiscard]] std::size_t bytes() const { return values_.size(); }
  [[nodiscard]] std::size_t memory() const;
  [[nodiscard]] std::uint64_t index(std::size_t at) const { return indexes_[at]; }
  [[nodiscard]] std::uint64_t first() const { return indexes_.front(); }
  [[nodiscard]] std::uint64_t last() const { return indexes_.back(); }
  [[nodiscard]] std::string_view value(std::size_t at) const {
    return {values_.data() + starts_[at], start(at + 1) - starts_[at]};
  }
  // The number of elements with an index below `limit`, and with an index of at most `limit`.
  [[nodiscard]] std::size_t count_below(std::uint64_t limit) const;
  [[nodiscard]] std::size_t count_up_to(std::uint64_t limit) const;

  [[nodiscard]] bool can_insert(std::size_t size) const {
    return count() == 0 || (count() < kCountMax && bytes() + size <= kBytesMax);
  }
  [[nodiscard]] bool can_replace(std::size_t at, std::size_t size) const {
    return count() == 1 || bytes() - value(at).size() + size <= kBytesMax;
  }
  // Requires `can_insert`, and that the chunk has no element with this index.
  void insert(std::uint64_t new_index, std::string_view text);
  // Requires `can_replace`.
  void replace(std::size_t at, std::string_view text);
  // Removes the elements at the positions [begin, end).
  void erase(std::size_t begin, std::size_t end);
  // Appends the elements of `other` from position `at` on. They must fit, and follow this chunk's elements.
  void append(const ArrayChunk& other, std::size_t at = 0);
  // Releases spare capacity.
  void shrink();

  [[nodiscard]] RecordBody encode() const;
  // Fills an empty chunk. Returns false if the bytes are malformed or hold no element.
  [[nodiscard]] bool decode(std::string_view from);

  Epoch epoch = 0;

 private:
  [[nodiscard]] std::size_t start(std::size_t at) const { return at < count() ? starts_[at] : values_.size(); }
  void move_starts(std::size_t at, std::size_t added, std::size_t removed);
  void shrink_if_sparse();

  std::vector<std::uint64_t> indexes_;
  std::vector<std::uint16_t> starts_;  // the offset of each element in values_
  std::string values_;
};

}  // namespace redraft::store
