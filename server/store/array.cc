#include "server/store/array.h"

#include <xxhash.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace redraft::store {
namespace {

// Returns the last chunk that begins at or below `index`, or else the first chunk.
template <class Chunks>
auto array_chunk_for(Chunks& chunks, std::uint64_t index) {
  const auto above = chunks.upper_bound(index);
  return above == chunks.begin() ? above : std::prev(above);
}

}  // namespace

Array::Cursor::Cursor(const Array& array, std::uint64_t from, std::uint64_t to)
    : chunks_(array.chunks_), chunk_(array_chunk_for(chunks_, from)), to_(to), descending_(from > to) {
  if (chunk_ == chunks_.end()) return;
  boundary_ = descending_ ? chunk_->second.count_up_to(from) : chunk_->second.count_below(from);
}

std::size_t Array::Cursor::skip_up_to(std::uint64_t limit) {
  boundary_ = chunk_->second.count_up_to(limit);
  return boundary_ - 1 - std::exchange(at_, boundary_ - 1);
}

bool Array::Cursor::next_slowly() {
  if (chunk_ == chunks_.end()) return false;
  if (descending_) {
    if (boundary_ == 0) {
      if (chunk_ == chunks_.begin()) return false;
      boundary_ = (--chunk_)->second.count();
    }
    at_ = --boundary_;
    return index() >= to_;
  }
  if (boundary_ == chunk_->second.count()) {
    if (++chunk_ == chunks_.end()) return false;
    boundary_ = 0;
  }
  ascending_end_ = chunk_->second.last() <= to_ ? chunk_->second.count() : 0;
  at_ = boundary_++;
  return index() <= to_;
}

// ---- Chunks

void Array::count_chunk(const ArrayChunk& chunk) {
  size_ += chunk.count();
  content_bytes_ += chunk.bytes();
  bytes_ += static_cast<std::int64_t>(chunk.memory());
  shared_.memory += static_cast<std::int64_t>(chunk.memory());
  shared_.note_element(static_cast<std::int64_t>(chunk.bytes()));
}

void Array::uncount_chunk(const ArrayChunk& chunk) {
  size_ -= chunk.count();
  content_bytes_ -= chunk.bytes();
  bytes_ -= static_cast<std::int64_t>(chunk.memory());
  shared_.memory -= static_cast<std::int64_t>(chunk.memory());
}

void Array::before_change(ArrayChunk& chunk) {
  if (must_copy(chunk.epoch)) put_part(shared_, id(), chunk.encode());
  chunk.epoch = shared_.epoch;
}

template <class Edit>
void Array::change(Chunks::iterator chunk, Edit edit) {
  before_change(chunk->second);
  uncount_chunk(chunk->second);
  edit(chunk->second);
  if (chunk->second.count() == 0) {
    chunks_.erase(chunk);
    return;
  }
  count_chunk(chunk->second);
  if (chunk->first == chunk->second.first()) return;
  auto node = chunks_.extract(chunk);
  node.key() = node.mapped().first();
  chunks_.insert(std::move(node));
}

// Returns false if another chunk begins at the same index.
bool Array::add_chunk(ArrayChunk chunk) {
  chunk.epoch = shared_.epoch;
  const std::uint64_t first = chunk.first();
  const auto [added, is_new] = chunks_.try_emplace(first, std::move(chunk));
  if (is_new) count_chunk(added->second);
  return is_new;
}

void Array::remove_chunk(Chunks::iterator chunk) {
  before_change(chunk->second);
  uncount_chunk(chunk->second);
  chunks_.erase(chunk);
}

// Merges the chunks next to a deleted index with their neighbours, where two together fill at most half a chunk.
void Array::merge_around(std::uint64_t index) {
  auto chunk = array_chunk_for(chunks_, index);
  if (chunk != chunks_.begin()) --chunk;
  for (int pair = 0; pair < 3 && chunk != chunks_.end(); ++pair) {
    const auto next = std::next(chunk);
    if (next == chunks_.end()) return;
    if (chunk->second.count() + next->second.count() > ArrayChunk::kCountMax / 2 ||
        chunk->second.bytes() + next->second.bytes() > ArrayChunk::kBytesMax / 2) {
      chunk = next;
      continue;
    }
    change(chunk, [&](ArrayChunk& merged) { merged.append(next->second); });
    remove_chunk(next);
  }
}

// ---- Elements

std::optional<std::string_view> Array::get(std::uint64_t index) const {
  Cursor at(*this, index, index);
  return at.next() ? std::optional(at.value()) : std::nullopt;
}

void Array::remember_header() const {
  remember<Array>(0, [index = next_index_](Array& array) { array.set_next_index(index); });
}

void Array::remember_elements(std::uint64_t first, std::uint64_t last) const {
  Steps steps(shared_.breather);
  for (Cursor at(*this, first, last); at.next(); steps.step(at.value().size())) {
    remember<Array>(at.value().size(),
                    [index = at.index(), value = std::string(at.value())](Array& array) { array.set(index, value); });
  }
}

bool Array::set(std::uint64_t index, std::string_view value) {
  if (journaled) {
    remember_elements(index, index);
    remember<Array>(0, [index](Array& array) { array.erase(index, index); });
  }
  report(&ValueObserver::array_set, index);
  const auto chunk = array_chunk_for(chunks_, index);
  const std::size_t at = chunk == chunks_.end() ? 0 : chunk->second.count_below(index);
  const bool exists = chunk != chunks_.end() && at < chunk->second.count() && chunk->second.index(at) == index;
  if (exists && chunk->second.can_replace(at, value.size())) {
    change(chunk, [&](ArrayChunk& edited) { edited.replace(at, value); });
    return false;
  }
  if (exists) change(chunk, [at](ArrayChunk& edited) { edited.erase(at, at + 1); });
  insert(index, value);
  return !exists;
}

// A full chunk is split only for an index in its interior, so that appending and prepending leave full chunks.
void Array::insert(std::uint64_t index, std::string_view value) {
  const auto put = [&](ArrayChunk& edited) { edited.insert(index, value); };
  for (auto chunk = array_chunk_for(chunks_, index); chunk != chunks_.end(); chunk = array_chunk_for(chunks_, index)) {
    ArrayChunk& found = chunk->second;
    if (found.can_insert(value.size())) return change(chunk, put);
    if (index < found.first()) break;
    if (index > found.last()) {
      const auto next = std::next(chunk);
      if (next != chunks_.end() && next->second.can_insert(value.size())) return change(next, put);
      change(chunk, [](ArrayChunk& full) { full.shrink(); });
      break;
    }
    const bool is_large = value.size() > ArrayChunk::kBytesMax / 2;
    const std::size_t middle = is_large ? found.count_below(index) : found.count() / 2;
    ArrayChunk upper;
    upper.append(found, middle);
    change(chunk, [middle](ArrayChunk& lower) {
      lower.erase(middle, lower.count());
      lower.shrink();
    });
    add_chunk(std::move(upper));
  }
  ArrayChunk single;
  put(single);
  add_chunk(std::move(single));
}

std::uint64_t Array::erase(std::uint64_t first, std::uint64_t last) {
  if (journaled && first <= last) remember_elements(first, last);
  const std::size_t before = size_;
  Steps steps(shared_.breather);
  for (auto next = array_chunk_for(chunks_, first); next != chunks_.end() && next->first <= last;) {
    const auto chunk = next++;
    const std::size_t begin = chunk->second.count_below(first);
    const std::size_t end = chunk->second.count_up_to(last);
    const std::size_t bytes = chunk->second.bytes();
    if (end - begin == chunk->second.count()) {
      remove_chunk(chunk);
    } else if (begin < end) {
      change(chunk, [&](ArrayChunk& edited) { edited.erase(begin, end); });
    }
    steps.step(bytes);
  }
  if (size_ == before) return 0;
  report(&ValueObserver::array_erased, first, last);
  merge_around(first);
  return before - size_;
}

// ---- Snapshots

bool Array::small() const {
  return chunks_.empty() || (chunks_.size() == 1 && chunks_.begin()->second.bytes() <= ArrayChunk::kBytesMax);
}

void Array::write_header(std::string& to) const {
  put_number(to, size_);
  put_number(to, next_index_);
  put_number(to, slice_size_);
}

void Array::encode(std::string& to) const {
  std::string part;
  write_header(part);
  put_bytes(to, part);
  for (const auto& [first, chunk] : chunks_) put_bytes(to, chunk.encode());
}

Status Array::decode(std::string_view from) {
  std::string_view part;
  if (!take_bytes(from, part)) return malformed("array");
  if (Status header = restore_header(part); !header) return header;
  while (!from.empty()) {
    if (!take_bytes(from, part)) return malformed("array");
    if (Status restored = restore_part(part); !restored) return restored;
  }
  return restore_end();
}

void Array::begin_walk(std::string& to) {
  write_header(to);
  walk_next_ = 0;
}

// A chunk that the snapshot still needs has not changed, so its first index is still at or above walk_next_.
bool Array::walk(std::string& to, std::size_t bytes_max) {
  const std::size_t begin = to.size();
  for (auto at = chunks_.lower_bound(walk_next_); at != chunks_.end(); ++at) {
    if (at->second.epoch >= shared_.epoch) continue;
    walk_next_ = at->first;
    if (to.size() - begin >= bytes_max) return false;
    put_part(shared_, id(), at->second.encode());
    at->second.epoch = shared_.epoch;
  }
  return true;
}

Status Array::restore_header(std::string_view from) {
  std::uint64_t slice = 0;
  if (!take_number(from, restored_size_) || !take_number(from, next_index_) || !take_number(from, slice) ||
      slice == 0 || !std::in_range<std::uint32_t>(slice) || !from.empty()) {
    return malformed("array header");
  }
  slice_size_ = static_cast<std::uint32_t>(slice);
  return Done{};
}

Status Array::restore_part(std::string_view from) {
  ArrayChunk chunk;
  if (!chunk.decode(from) || !add_chunk(std::move(chunk))) return malformed("array chunk");
  return Done{};
}

Status Array::restore_end() {
  if (size_ != restored_size_) return malformed("array: chunks are missing");
  std::uint64_t following = 0;
  for (const auto& [first, chunk] : chunks_) {
    if (first < following) return malformed("array: chunks overlap");
    following = chunk.last() + 1;
  }
  return Done{};
}

// ---- Digest, copy and freeing

std::uint64_t Array::digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const {
  Steps steps(breather);
  std::uint64_t digest = next_index_;
  auto chunk = chunks_.begin();
  for (; chunk != chunks_.end() && chunk->second.count() <= first; ++chunk) {
    steps.step();
    first -= chunk->second.count();
  }
  if (chunk == chunks_.end()) return digest;
  std::string index;
  for (Cursor at(*this, chunk->second.index(first)); count > 0 && at.next(); --count) {
    index.clear();
    put_number(index, at.index());
    digest = XXH3_64bits_withSeed(index.data(), index.size(), digest);
    digest = XXH3_64bits_withSeed(at.value().data(), at.value().size(), digest);
    steps.step(at.value().size());
  }
  return digest;
}

std::unique_ptr<Object> Array::copy(Breather& breather) const {
  auto made = std::make_unique<Array>(shared_);
  made->next_index_ = next_index_;
  made->slice_size_ = slice_size_;
  Steps steps(breather);
  for (const auto& [first, chunk] : chunks_) {
    made->add_chunk(chunk);
    steps.step(chunk.bytes());
  }
  return made;
}

bool Array::free_some(std::size_t& elements) {
  for (; elements > 0 && !chunks_.empty(); --elements) {
    uncount_chunk(chunks_.begin()->second);
    chunks_.erase(chunks_.begin());
  }
  return chunks_.empty();
}

}  // namespace redraft::store
