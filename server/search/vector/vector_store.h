#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "server/search/vector/kernels.h"
#include "server/search/vector/planes.h"
#include "server/search/vector/vector.h"

namespace redraft::search {

// The vectors of one field. They lie in chunks of 2 MiB, so growing never copies more than the first chunk, which
// starts small. A vector keeps its slot until it is removed. Free slots are reused, and empty chunks are freed.
//
// A distance is never NaN or -0: where the arithmetic gives NaN, the distance is +infinity. It depends only on the two
// vectors, and not on the processor, the slot or the function that computed it.
class VectorStore {
 public:
  using Slot = std::uint32_t;
  using Owner = std::uint64_t;  // the caller's name for a vector's document
  static constexpr Owner kNoOwner = UINT64_MAX;
  static constexpr double kNoBound = std::numeric_limits<double>::infinity();

  explicit VectorStore(const VectorSpace& space);

  [[nodiscard]] const VectorSpace& space() const { return space_; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::size_t memory() const { return memory_ + more_owners_.size() * kOwnerEntryBytes; }

  // All functions require vectors of this store's space, and slots that are in use.
  [[nodiscard]] Slot add(const Vector& vector, Owner owner);
  void remove(Slot slot);
  // Returns the smallest owner of a slot that has one.
  [[nodiscard]] Owner owner(Slot slot) const { return chunks_[slot >> shift_].owners[slot & mask_]; }
  [[nodiscard]] bool holds(Slot slot, const Vector& vector) const;
  [[nodiscard]] Vector vector_at(Slot slot) const;

  // A graph stores equal vectors once. A new owner must not be smaller than the slot's other owners.
  void add_owner(Slot slot, Owner owner);
  // Returns true if the slot has no owner left. It then keeps its vector until `remove`, and `used_slots` skips it.
  [[nodiscard]] bool remove_owner(Slot slot, Owner owner);
  // Appends a few hundred of the owners that are at least `from`, and returns the next `from`, or kNoOwner at the end.
  // It accepts a slot that has been removed.
  [[nodiscard]] Owner list_owners(Slot slot, Owner from, std::vector<Owner>& owners) const;

  // A distance above `bound` may be understated, but stays above `bound`. A tight bound halves the time (planes.h).
  [[nodiscard]] double distance(const Vector& query, Slot slot, double bound = kNoBound) const;
  // Stores the distance to `slots[i]` in `out[i]`. Batches of 64 or more ascending slots are the fastest.
  void distances(const Vector& query, std::span<const Slot> slots, std::span<double> out,
                 double bound = kNoBound) const;
  [[nodiscard]] double distance(Slot left, Slot right) const;
  // Returns the cost of one distance in the steps of request.h, which is at least 1.
  [[nodiscard]] std::size_t steps_per_distance() const { return 1 + planes_ * blocks_ / 16; }

  // The coarse form of a vector is its upper plane, or the whole vector if the space has no planes.
  [[nodiscard]] const VectorBlock* coarse(Slot slot) const { return address(slot); }
  [[nodiscard]] std::size_t coarse_blocks() const { return blocks_; }
  [[nodiscard]] double coarse_slack(Slot slot) const {
    return planes_ == 2 ? chunks_[slot >> shift_].errors[slot & mask_].slack : 0;
  }
  // Stores the kernel's sums of the coarse form `query` with those of the slots.
  void coarse_sums(const VectorBlock* query, std::span<const Slot> slots, double* sums) const;
  // Requires a metric that sums products.
  [[nodiscard]] double coarse_norm(const VectorBlock* vector) const;

  // Iterates in memory order: replaces `slots` with the used ones among the next `count` slots from `from`, and returns
  // the next `from`. The iteration is complete when that is not below `slot_end()`.
  [[nodiscard]] Slot used_slots(Slot from, std::size_t count, std::vector<Slot>& slots) const;
  [[nodiscard]] Slot slot_end() const { return static_cast<Slot>(chunks_.size() << shift_); }

  // Frees one chunk or some owners, and returns whether any remain. Only `free_some` may be called afterwards.
  bool free_some();

 private:
  static constexpr Owner kUnowned = kNoOwner - 1;  // marks a slot that is in use without an owner
  static constexpr std::size_t kOwnerEntryBytes = 48;

  struct FreeBlocks {
    void operator()(VectorBlock* blocks) const;
  };
  struct Chunk {
    std::unique_ptr<VectorBlock[], FreeBlocks> blocks;  // all vectors, or all upper planes and then all lower planes
    std::size_t capacity = 0;                           // in vectors; 0 if the chunk has no memory
    std::vector<Owner> owners;                          // for each position that was ever used; kNoOwner if it is free
    std::vector<double> squared_norms;                  // likewise, but only for Metric::kCosine
    std::vector<PlaneError> errors;                     // likewise, but only with planes
    std::vector<std::uint32_t> free;                    // positions below owners.size()
  };

  void grow(Chunk& chunk, std::size_t capacity);
  void release(Chunk& chunk);
  [[nodiscard]] std::size_t bytes_for(std::size_t capacity) const;  // of a chunk's blocks
  [[nodiscard]] std::size_t memory_for(std::size_t capacity) const;
  // Returns the address of the vector or of one of its planes.
  [[nodiscard]] VectorBlock* address(Slot slot, std::size_t plane = 0) const {
    const Chunk& chunk = chunks_[slot >> shift_];
    return chunk.blocks.get() + (plane * chunk.capacity + (slot & mask_)) * blocks_;
  }
  // Returns the whole vector, which may be in `scratch`.
  [[nodiscard]] const VectorBlock* whole(Slot slot, std::vector<VectorBlock>& scratch) const;
  void compute_sums(Kernel kernel, const VectorBlock* query, std::span<const Slot> slots, double* sums) const;
  [[nodiscard]] double to_distance(double sum, double squared_norm, Slot slot) const;

  VectorSpace space_;
  std::size_t planes_;  // 1 if vectors are stored whole, or 2
  std::size_t blocks_;  // for each plane of a vector
  Kernel kernel_;
  Kernel plane_kernel_;
  std::size_t chunk_capacity_;  // in vectors
  int shift_;                   // a slot is (chunk << shift_) + position
  Slot mask_;
  std::vector<Chunk> chunks_;
  std::set<std::size_t> open_;      // the chunks that have memory and fewer than chunk_capacity_ vectors
  std::set<std::size_t> released_;  // the chunks without memory
  std::multiset<std::pair<Slot, Owner>> more_owners_;  // all but the smallest owner of each slot
  std::size_t size_ = 0;
  std::size_t memory_ = 0;
  mutable std::vector<VectorBlock> joined_;  // scratch space for two vectors
  mutable std::vector<VectorBlock> other_joined_;
};

}  // namespace redraft::search
