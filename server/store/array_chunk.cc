#include "server/store/array_chunk.h"

#include <algorithm>

#include "server/store/record_splitter.h"

namespace redraft::store {

std::size_t ArrayChunk::memory() const {
  constexpr std::size_t kMapNodeBytes = 128;
  return kMapNodeBytes + indexes_.capacity() * sizeof(std::uint64_t) + starts_.capacity() * sizeof(std::uint16_t) +
         values_.capacity();
}

std::size_t ArrayChunk::count_below(std::uint64_t limit) const {
  return static_cast<std::size_t>(std::lower_bound(indexes_.begin(), indexes_.end(), limit) - indexes_.begin());
}

std::size_t ArrayChunk::count_up_to(std::uint64_t limit) const {
  return static_cast<std::size_t>(std::upper_bound(indexes_.begin(), indexes_.end(), limit) - indexes_.begin());
}

void ArrayChunk::move_starts(std::size_t at, std::size_t added, std::size_t removed) {
  if (added == removed) return;
  for (; at < starts_.size(); ++at) starts_[at] = static_cast<std::uint16_t>(starts_[at] + added - removed);
}

void ArrayChunk::insert(std::uint64_t new_index, std::string_view text) {
  const std::size_t at = count_below(new_index);
  const std::size_t offset = start(at);
  values_.insert(offset, text);
  indexes_.insert(indexes_.begin() + static_cast<std::ptrdiff_t>(at), new_index);
  starts_.insert(starts_.begin() + static_cast<std::ptrdiff_t>(at), static_cast<std::uint16_t>(offset));
  move_starts(at + 1, text.size(), 0);
}

void ArrayChunk::replace(std::size_t at, std::string_view text) {
  const std::size_t removed = value(at).size();
  if (text.size() > kBytesMax) {
    std::string(text).swap(values_);  // growing in place could double the capacity
    return;
  }
  values_.replace(start(at), removed, text);
  move_starts(at + 1, text.size(), removed);
  shrink_if_sparse();
}

void ArrayChunk::erase(std::size_t begin, std::size_t end) {
  const std::size_t removed = start(end) - start(begin);
  values_.erase(start(begin), removed);
  const auto from = static_cast<std::ptrdiff_t>(begin);
  const auto to = static_cast<std::ptrdiff_t>(end);
  indexes_.erase(indexes_.begin() + from, indexes_.begin() + to);
  starts_.erase(starts_.begin() + from, starts_.begin() + to);
  move_starts(begin, 0, removed);
  shrink_if_sparse();
}

void ArrayChunk::append(const ArrayChunk& other, std::size_t at) {
  for (; at < other.count(); ++at) insert(other.index(at), other.value(at));
}

void ArrayChunk::shrink() {
  indexes_.shrink_to_fit();
  starts_.shrink_to_fit();
  values_.shrink_to_fit();
}

void ArrayChunk::shrink_if_sparse() {
  constexpr std::size_t kSlackBytes = 64;
  if (count() * 3 < indexes_.capacity() || bytes() * 3 + kSlackBytes < values_.capacity()) shrink();
}

RecordBody ArrayChunk::encode() const {
  RecordBody to;
  std::uint64_t following = 0;
  for (std::size_t at = 0; at < count(); ++at) {
    put_number(to, indexes_[at] - following);
    put_bytes(to, value(at));
    following = indexes_[at] + 1;
  }
  return to;
}

bool ArrayChunk::decode(std::string_view from) {
  std::uint64_t following = 0;
  while (!from.empty()) {
    std::uint64_t gap = 0;
    std::string_view text;
    if (!take_number(from, gap) || !take_bytes(from, text)) return false;
    if (following > kIndexMax || gap > kIndexMax - following || !can_insert(text.size())) return false;
    const bool is_long = text.size() > kBytesMax;  // it is the chunk's only element
    insert(following + gap, is_long ? std::string_view() : text);
    if (is_long) append_from_record(values_, text);
    following += gap + 1;
  }
  shrink();
  return count() > 0;
}

}  // namespace redraft::store
