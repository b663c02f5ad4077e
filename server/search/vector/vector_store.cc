#include "server/search/vector/vector_store.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <limits>

#include "base/check.h"

namespace redraft::search {
namespace {

constexpr std::size_t kChunkBytes = std::size_t{2} << 20;  // one huge page

}  // namespace

void VectorStore::FreeBlocks::operator()(VectorBlock* blocks) const {
  std::free(blocks);
}

VectorStore::VectorStore(const VectorSpace& space)
    : space_(space),
      kernel_(
          best_kernels().select(space.type, space.metric == Metric::kL2 ? Sum::kSquaredDifferences : Sum::kProducts)),
      blocks_(block_count(space)) {
  ensure(space.dimension >= 1 && space.dimension <= kVectorDimensionMax, "a vector field's dimension was checked");
  chunk_capacity_ = kChunkBytes / (blocks_ * sizeof(VectorBlock));
  shift_ = std::countr_zero(std::bit_ceil(chunk_capacity_));
  mask_ = (Slot{1} << shift_) - 1;
}

std::size_t VectorStore::memory_for(std::size_t capacity) const {
  const std::size_t bytes = capacity == chunk_capacity_ ? kChunkBytes : capacity * blocks_ * sizeof(VectorBlock);
  return bytes + capacity * (sizeof(Owner) + (space_.metric == Metric::kCosine ? sizeof(double) : 0));
}

void VectorStore::grow(Chunk& chunk, std::size_t capacity) {
  const bool full_size = capacity == chunk_capacity_;
  void* const bytes = full_size ? std::aligned_alloc(kChunkBytes, kChunkBytes)
                                : std::aligned_alloc(alignof(VectorBlock), capacity * blocks_ * sizeof(VectorBlock));
  if (bytes == nullptr) fail("out of memory for the vectors of a search index");
  if (full_size) madvise(bytes, kChunkBytes, MADV_HUGEPAGE);  // only a hint, which saves a scan its TLB misses
  auto* const blocks = static_cast<VectorBlock*>(bytes);
  std::copy_n(chunk.blocks.get(), chunk.owners.size() * blocks_, blocks);
  chunk.blocks.reset(blocks);
  chunk.owners.reserve(capacity);
  if (space_.metric == Metric::kCosine) chunk.squared_norms.reserve(capacity);
  memory_ += memory_for(capacity) - memory_for(chunk.capacity);
  chunk.capacity = capacity;
}

void VectorStore::release(Chunk& chunk) {
  memory_ -= memory_for(chunk.capacity);
  chunk = Chunk();
}

VectorStore::Slot VectorStore::add(const Vector& vector, Owner owner) {
  ensure(vector.space() == space_ && owner != kNoOwner, "a stored vector has its field's type and an owner");
  if (open_.empty() && released_.empty()) {
    ensure(chunks_.size() < (UINT32_MAX >> shift_), "a field has fewer vectors than 32 bits can number");
    open_.insert(chunks_.size());
    chunks_.emplace_back();
  } else if (open_.empty()) {
    open_.insert(released_.extract(released_.begin()));
  }
  const std::size_t number = *open_.begin();  // filling the lowest chunk lets the higher ones become empty
  Chunk& chunk = chunks_[number];

  if (chunk.free.empty()) {
    if (chunk.owners.size() == chunk.capacity) {
      grow(chunk, chunks_.size() == 1 ? std::min(2 * chunk.capacity + 1, chunk_capacity_) : chunk_capacity_);
    }
    chunk.free.push_back(static_cast<std::uint32_t>(chunk.owners.size()));
    chunk.owners.emplace_back();
    if (space_.metric == Metric::kCosine) chunk.squared_norms.emplace_back();
  }
  const std::uint32_t position = chunk.free.back();
  chunk.free.pop_back();
  if (chunk.free.empty() && chunk.owners.size() == chunk_capacity_) open_.erase(number);

  std::ranges::copy(vector.blocks(), chunk.blocks.get() + position * blocks_);
  chunk.owners[position] = owner;
  if (space_.metric == Metric::kCosine) chunk.squared_norms[position] = vector.squared_norm();
  ++size_;
  return static_cast<Slot>(number << shift_) + position;
}

void VectorStore::remove(Slot slot) {
  const std::size_t number = slot >> shift_;
  const std::uint32_t position = slot & mask_;
  ensure(number < chunks_.size() && position < chunks_[number].owners.size() && owner(slot) != kNoOwner,
         "a vector is removed only once");
  Chunk& chunk = chunks_[number];
  chunk.owners[position] = kNoOwner;
  chunk.free.push_back(position);
  --size_;
  open_.insert(number);
  // The only open chunk is kept, so that rewriting one document does not allocate a chunk each time.
  if (chunk.free.size() == chunk.owners.size() && open_.size() > 1) {
    release(chunk);
    released_.insert(open_.extract(number));
  }
}

double VectorStore::to_distance(double sum, const Vector& query, Slot slot) const {
  double result = sum;
  if (space_.metric == Metric::kIp) {
    result = 1 - sum;
  } else if (space_.metric == Metric::kCosine) {
    // The root of the product, unlike the product of the roots, puts a vector at exactly 0 from itself.
    const double norms = std::sqrt(query.squared_norm() * chunks_[slot >> shift_].squared_norms[slot & mask_]);
    result = norms == 0 ? 1 : std::clamp(1 - sum / norms, 0.0, 2.0);
  }
  if (std::isnan(result)) return std::numeric_limits<double>::infinity();
  return space_.type == VectorType::kFloat64 ? result : static_cast<float>(result);
}

double VectorStore::distance(const Vector& query, Slot slot) const {
  double result = 0;
  distances(query, {&slot, 1}, {&result, 1});
  return result;
}

void VectorStore::distances(const Vector& query, std::span<const Slot> slots, std::span<double> out) const {
  ensure(query.space() == space_ && out.size() >= slots.size(), "a query has its field's type and room for results");
  std::array<const VectorBlock*, 256> vectors;
  for (std::size_t first = 0; first < slots.size(); first += vectors.size()) {
    const std::size_t count = std::min(vectors.size(), slots.size() - first);
    for (std::size_t i = 0; i < count; ++i) {
      const Slot slot = slots[first + i];
      vectors[i] = chunks_[slot >> shift_].blocks.get() + (slot & mask_) * blocks_;
    }
    kernel_(query.blocks().data(), blocks_, {vectors.data(), count}, &out[first]);
    for (std::size_t i = first; i < first + count; ++i) out[i] = to_distance(out[i], query, slots[i]);
  }
}

VectorStore::Slot VectorStore::used_slots(Slot from, std::size_t count, std::vector<Slot>& slots) const {
  slots.clear();
  for (; count > 0 && from < slot_end(); --count) {
    if ((from & mask_) >= chunks_[from >> shift_].owners.size()) {
      from |= mask_;  // the rest of this chunk is unused
    } else if (owner(from) != kNoOwner) {
      slots.push_back(from);
    }
    ++from;
  }
  return from;
}

bool VectorStore::free_some() {
  if (chunks_.empty()) return false;
  release(chunks_.back());
  chunks_.pop_back();
  open_.erase(chunks_.size());
  released_.erase(chunks_.size());
  return !chunks_.empty();
}

}  // namespace redraft::search
