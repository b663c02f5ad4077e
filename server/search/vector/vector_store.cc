#include "server/search/vector/vector_store.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <limits>

#include "base/check.h"

namespace redraft::search {
namespace {

constexpr std::size_t kChunkBytes = std::size_t{2} << 20;  // one huge page

Sum sum_for(Metric metric) {
  return metric == Metric::kL2 ? Sum::kSquaredDifferences : Sum::kProducts;
}

}  // namespace

void VectorStore::FreeBlocks::operator()(VectorBlock* blocks) const {
  std::free(blocks);
}

VectorStore::VectorStore(const VectorSpace& space)
    : space_(space),
      planes_(has_planes(space) ? 2 : 1),
      blocks_(has_planes(space) ? plane_blocks(space) : block_count(space)),
      kernel_(best_kernels().select(space.type, sum_for(space.metric))),
      plane_kernel_(best_kernels().select(VectorType::kBfloat16, sum_for(space.metric))) {
  ensure(space.dimension >= 1 && space.dimension <= kVectorDimensionMax, "a vector field's dimension was checked");
  chunk_capacity_ = kChunkBytes / (planes_ * blocks_ * sizeof(VectorBlock));
  shift_ = std::countr_zero(std::bit_ceil(chunk_capacity_));
  mask_ = (Slot{1} << shift_) - 1;
}

std::size_t VectorStore::bytes_for(std::size_t capacity) const {
  return capacity == chunk_capacity_ ? kChunkBytes : capacity * planes_ * blocks_ * sizeof(VectorBlock);
}

std::size_t VectorStore::memory_for(std::size_t capacity) const {
  const std::size_t norm_size = space_.metric == Metric::kCosine ? sizeof(double) : 0;
  return bytes_for(capacity) + capacity * (sizeof(Owner) + norm_size + (planes_ == 2 ? sizeof(PlaneError) : 0));
}

const VectorBlock* VectorStore::whole(Slot slot, std::vector<VectorBlock>& scratch) const {
  if (planes_ == 1) return address(slot);
  scratch.resize(block_count(space_));
  join_planes(address(slot, 0), address(slot, 1), scratch);
  return scratch.data();
}

void VectorStore::grow(Chunk& chunk, std::size_t capacity) {
  const bool full_size = capacity == chunk_capacity_;
  void* const bytes = std::aligned_alloc(full_size ? kChunkBytes : alignof(VectorBlock), bytes_for(capacity));
  if (bytes == nullptr) fail("out of memory for the vectors of a search index");
  if (full_size) madvise(bytes, kChunkBytes, MADV_HUGEPAGE);  // only a hint, which saves a scan its TLB misses
  auto* const blocks = static_cast<VectorBlock*>(bytes);
  for (std::size_t plane = 0; plane < planes_; ++plane) {
    const std::size_t used = chunk.capacity * blocks_;
    std::copy_n(chunk.blocks.get() + plane * used, used, blocks + plane * capacity * blocks_);
  }
  chunk.blocks.reset(blocks);
  chunk.owners.reserve(capacity);
  if (space_.metric == Metric::kCosine) chunk.squared_norms.reserve(capacity);
  if (planes_ == 2) chunk.errors.reserve(capacity);
  memory_ += memory_for(capacity) - memory_for(chunk.capacity);
  chunk.capacity = capacity;
}

void VectorStore::release(Chunk& chunk) {
  memory_ -= memory_for(chunk.capacity);
  chunk = Chunk();
}

VectorStore::Slot VectorStore::add(const Vector& vector, Owner owner) {
  ensure(vector.space() == space_ && owner < kUnowned, "a stored vector has its field's type and an owner");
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
    if (planes_ == 2) chunk.errors.emplace_back();
  }
  const std::uint32_t position = chunk.free.back();
  chunk.free.pop_back();
  if (chunk.free.empty() && chunk.owners.size() == chunk_capacity_) open_.erase(number);

  const Slot slot = static_cast<Slot>(number << shift_) + position;
  const VectorBlock* const source = planes_ == 2 ? vector.planes().data() : vector.blocks().data();
  for (std::size_t plane = 0; plane < planes_; ++plane)
    std::copy_n(source + plane * blocks_, blocks_, address(slot, plane));
  if (planes_ == 2) chunk.errors[position] = vector.plane_error();
  chunk.owners[position] = owner;
  if (space_.metric == Metric::kCosine) chunk.squared_norms[position] = vector.squared_norm();
  ++size_;
  return slot;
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

bool VectorStore::holds(Slot slot, const Vector& vector) const {
  return std::memcmp(whole(slot, joined_), vector.blocks().data(), space_.blob_size()) == 0;
}

Vector VectorStore::vector_at(Slot slot) const {
  return *Vector::from_blob(space_, {reinterpret_cast<const char*>(whole(slot, joined_)), space_.blob_size()});
}

void VectorStore::add_owner(Slot slot, Owner owner) {
  Owner& first = chunks_[slot >> shift_].owners[slot & mask_];
  if (first == kUnowned) {
    first = owner;
    return;
  }
  ensure(first <= owner, "the owners of a vector are added in ascending order");
  more_owners_.emplace(slot, owner);
}

bool VectorStore::remove_owner(Slot slot, Owner owner) {
  Owner& first = chunks_[slot >> shift_].owners[slot & mask_];
  const auto other = more_owners_.lower_bound({slot, owner});
  const bool has_other = other != more_owners_.end() && other->first == slot;
  ensure(first == owner || (has_other && other->second == owner), "only an owner of a vector is removed from it");
  if (first == owner) first = has_other ? other->second : kUnowned;
  if (has_other) more_owners_.erase(other);
  return !has_other;
}

VectorStore::Owner VectorStore::list_owners(Slot slot, Owner from, std::vector<Owner>& owners) const {
  constexpr std::size_t kListedMax = 256;
  if (slot >= slot_end() || (slot & mask_) >= chunks_[slot >> shift_].owners.size()) return kNoOwner;
  if (const Owner first = owner(slot); first >= from && first < kUnowned) owners.push_back(first);
  std::size_t listed = 0;
  for (auto at = more_owners_.lower_bound({slot, from}); at != more_owners_.end() && at->first == slot; ++at) {
    owners.push_back(at->second);
    if (++listed == kListedMax) return at->second + 1;
  }
  return kNoOwner;
}

double VectorStore::to_distance(double sum, double squared_norm, Slot slot) const {
  double result = sum;
  if (space_.metric == Metric::kIp) {
    result = 1 - sum;
  } else if (space_.metric == Metric::kCosine) {
    // The root of the product, unlike the product of the roots, puts a vector at exactly 0 from itself.
    const double norms = std::sqrt(squared_norm * chunks_[slot >> shift_].squared_norms[slot & mask_]);
    result = norms == 0 ? 1 : std::clamp(1 - sum / norms, 0.0, 2.0);
  }
  if (std::isnan(result)) return std::numeric_limits<double>::infinity();
  return space_.type == VectorType::kFloat64 ? result : static_cast<float>(result);
}

double VectorStore::distance(const Vector& query, Slot slot, double bound) const {
  double result = 0;
  distances(query, {&slot, 1}, {&result, 1}, bound);
  return result;
}

double VectorStore::distance(Slot left, Slot right) const {
  const VectorBlock* const other = whole(right, other_joined_);
  double sum = 0;
  kernel_(whole(left, joined_), block_count(space_), {&other, 1}, &sum);
  const bool has_norms = space_.metric == Metric::kCosine;
  return to_distance(sum, has_norms ? chunks_[left >> shift_].squared_norms[left & mask_] : 0, right);
}

void VectorStore::coarse_sums(const VectorBlock* query, std::span<const Slot> slots, double* sums) const {
  compute_sums(planes_ == 2 ? plane_kernel_ : kernel_, query, slots, sums);
}

double VectorStore::coarse_norm(const VectorBlock* vector) const {
  double sum = 0;
  (planes_ == 2 ? plane_kernel_ : kernel_)(vector, blocks_, {&vector, 1}, &sum);
  return std::sqrt(sum);
}

void VectorStore::compute_sums(Kernel kernel, const VectorBlock* query, std::span<const Slot> slots,
                               double* sums) const {
  std::array<const VectorBlock*, 256> vectors;
  for (std::size_t first = 0; first < slots.size(); first += vectors.size()) {
    const std::size_t count = std::min(vectors.size(), slots.size() - first);
    for (std::size_t i = 0; i < count; ++i) vectors[i] = address(slots[first + i]);
    kernel(query, blocks_, {vectors.data(), count}, sums + first);
  }
}

void VectorStore::distances(const Vector& query, std::span<const Slot> slots, std::span<double> out,
                            double bound) const {
  ensure(query.space() == space_ && out.size() >= slots.size(), "a query has its field's type and room for results");
  if (planes_ == 1) {
    compute_sums(kernel_, query.blocks().data(), slots, out.data());
    for (std::size_t i = 0; i < slots.size(); ++i) out[i] = to_distance(out[i], query.squared_norm(), slots[i]);
    return;
  }

  const bool estimated = bound < kNoBound && std::isfinite(query.plane_error().slack);
  if (estimated) compute_sums(plane_kernel_, query.planes().data(), slots, out.data());
  joined_.resize(query.blocks().size());
  const VectorBlock* const joined = joined_.data();
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const Slot slot = slots[i];
    const PlaneError error = chunks_[slot >> shift_].errors[slot & mask_];
    if (estimated && std::isfinite(error.slack)) {
      const double sum = nearest_possible_sum(space_.metric, out[i], query.plane_error(), error);
      out[i] = to_distance(sum, query.squared_norm(), slot);
      if (out[i] > bound) continue;
    }
    join_planes(address(slot, 0), address(slot, 1), joined_);
    kernel_(query.blocks().data(), joined_.size(), {&joined, 1}, &out[i]);
    out[i] = to_distance(out[i], query.squared_norm(), slot);
  }
}

VectorStore::Slot VectorStore::used_slots(Slot from, std::size_t count, std::vector<Slot>& slots) const {
  slots.clear();
  for (; count > 0 && from < slot_end(); --count) {
    if ((from & mask_) >= chunks_[from >> shift_].owners.size()) {
      from |= mask_;  // the rest of this chunk is unused
    } else if (owner(from) < kUnowned) {
      slots.push_back(from);
    }
    ++from;
  }
  return from;
}

bool VectorStore::free_some() {
  for (int i = 0; i < 1000 && !more_owners_.empty(); ++i) more_owners_.erase(more_owners_.begin());
  if (!more_owners_.empty()) return true;
  if (chunks_.empty()) return false;
  release(chunks_.back());
  chunks_.pop_back();
  open_.erase(chunks_.size());
  released_.erase(chunks_.size());
  return !chunks_.empty();
}

}  // namespace redraft::search
