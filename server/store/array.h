#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/store/array_chunk.h"
#include "server/store/object.h"

namespace redraft::store {

// A sparse array: strings at arbitrary 64-bit indexes, and a cursor for appending. The elements are kept in index order
// in chunks, each of which is one part of a snapshot. Empty positions take no memory. Finding, setting and deleting an
// element take O(log n).
class Array final : public Object {
 public:
  static constexpr std::uint64_t kIndexMax = ArrayChunk::kIndexMax;
  static constexpr std::uint32_t kDefaultSliceSize = 4096;
  using Chunks = std::map<std::uint64_t, ArrayChunk>;  // by the index of the first element; no chunk is empty

  // Visits the elements from index `from` to index `to`, both included, in descending order if `from` is the larger.
  // The array must not change meanwhile.
  class Cursor {
   public:
    explicit Cursor(const Array& array, std::uint64_t from = 0, std::uint64_t to = kIndexMax);
    // Moves to the next element, at first to the first one. Returns false at the end.
    [[nodiscard]] bool next() {
      if (descending_ || boundary_ >= ascending_end_) return next_slowly();
      at_ = boundary_++;
      return true;
    }
    // Moves up to the last element of the present chunk whose index is at most `limit`, which lies in the range and is
    // not below the present index. Returns how many elements that were.
    std::size_t skip_up_to(std::uint64_t limit);
    [[nodiscard]] std::uint64_t index() const { return chunk_->second.index(at_); }
    [[nodiscard]] std::string_view value() const { return chunk_->second.value(at_); }

   private:
    [[nodiscard]] bool next_slowly();

    const Chunks& chunks_;
    Chunks::const_iterator chunk_;
    std::size_t at_ = 0;
    std::size_t boundary_ = 0;       // the next element is at this position of the chunk, or before it when descending
    std::size_t ascending_end_ = 0;  // the positions of the chunk before this one are known to be in the range
    std::uint64_t to_;
    bool descending_;
  };

  explicit Array(Shared& shared) : Object(shared) { shared_.memory += kBaseBytes; }
  ~Array() override { shared_.memory -= kBaseBytes + bytes_; }

  // The result is valid until the next change.
  [[nodiscard]] std::optional<std::string_view> get(std::uint64_t index) const;
  // Returns true if the position was empty. `index` is at most kIndexMax, and `value` does not point into this array.
  bool set(std::uint64_t index, std::string_view value);
  // Deletes the elements from `first` to `last`, both included, and returns their number.
  std::uint64_t erase(std::uint64_t first, std::uint64_t last);
  // The highest used index plus one.
  [[nodiscard]] std::uint64_t length() const { return chunks_.empty() ? 0 : chunks_.rbegin()->second.last() + 1; }

  // The index at which ARINSERT writes next. It is kIndexMax + 1 when the indexes are used up.
  [[nodiscard]] std::uint64_t next_index() const { return next_index_; }
  void set_next_index(std::uint64_t index) { next_index_ = index; }
  // The array-slice-size at the array's creation. ARINFO reports in this unit; the storage does not depend on it.
  [[nodiscard]] std::uint32_t slice_size() const { return slice_size_; }
  void set_slice_size(std::uint32_t size) { slice_size_ = size; }

  [[nodiscard]] Type type() const override { return Type::kArray; }
  [[nodiscard]] std::string_view encoding() const override { return "sliced-array"; }
  [[nodiscard]] std::size_t size() const override { return size_; }
  [[nodiscard]] std::size_t memory() const override { return static_cast<std::size_t>(kBaseBytes + bytes_); }
  [[nodiscard]] std::uint64_t content_bytes() const override { return content_bytes_; }
  [[nodiscard]] bool small() const override;
  void encode(std::string& to) const override;
  [[nodiscard]] Status decode(std::string_view from) override;
  void begin_walk(std::string& to) override;
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes_max) override;
  [[nodiscard]] Status restore_header(std::string_view from) override;
  [[nodiscard]] Status restore_part(std::string_view from) override;
  [[nodiscard]] Status restore_end() override;
  [[nodiscard]] std::uint64_t digest(Breather& breather) const override { return digest_part(0, size_, breather); }
  [[nodiscard]] std::uint64_t digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const override;
  [[nodiscard]] std::unique_ptr<Object> copy(Breather& breather) const override;
  [[nodiscard]] bool free_some(std::size_t& elements) override;
  void fill_as_stand_in() override { set(0, {}); }
  void remember_header() const override;

 private:
  static constexpr std::int64_t kBaseBytes = 112;

  void remember_elements(std::uint64_t first, std::uint64_t last) const;
  void insert(std::uint64_t index, std::string_view value);
  // Applies `edit` to a chunk, after copying the chunk for a running snapshot. Removes the chunk if it becomes empty.
  template <class Edit>
  void change(Chunks::iterator chunk, Edit edit);
  bool add_chunk(ArrayChunk chunk);
  void remove_chunk(Chunks::iterator chunk);
  void merge_around(std::uint64_t index);
  void before_change(ArrayChunk& chunk);
  void write_header(std::string& to) const;
  void count_chunk(const ArrayChunk& chunk);
  void uncount_chunk(const ArrayChunk& chunk);

  std::uint32_t slice_size_ = kDefaultSliceSize;
  Chunks chunks_;
  std::size_t size_ = 0;
  std::int64_t bytes_ = 0;
  std::uint64_t content_bytes_ = 0;
  std::uint64_t next_index_ = 0;
  std::uint64_t walk_next_ = 0;      // the running snapshot has all chunks that begin below this index
  std::uint64_t restored_size_ = 0;  // while the array is being restored: the size that its header states
};

}  // namespace redraft::store
