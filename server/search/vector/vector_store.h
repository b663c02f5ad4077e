#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <set>
#include <span>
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
  [[nodiscard]] std::size_t memory() const { return memory_; }

  // All functions require vectors of this store's space, and slots that are in use.
  [[nodiscard]] Slot add(const Vector& vector, Owner owner);
  void remove(Slot slot);
  [[nodiscard]] Owner owner(Slot slot) const { return chunks_[slot >> shift_].owners[slot & mask_]; }

  // A distance above `bound` may be understated, but stays above `bound`. A tight bound halves the time (planes.h).
  [[nodiscard]] double distance(const Vector& query, Slot slot, double bound = kNoBound) const;
  // Stores the distance to `slots[i]` in `out[i]`. Batches of 64 or more ascending slots are the fastest.
  void distances(const Vector& query, std::span<const Slot> slots, std::span<double> out,
                 double bound = kNoBound) const;
  // Returns the cost of one distance in the steps of request.h, which is at least 1.
  [[nodiscard]] std::size_t steps_per_distance() const { return 1 + planes_ * blocks_ / 16; }

  // Iterates in memory order: replaces `slots` with the used ones among the next `count` slots from `from`, and returns
  // the next `from`. The iteration is complete when that is not below `slot_end()`.
  [[nodiscard]] Slot used_slots(Slot from, std::size_t count, std::vector<Slot>& slots) const;
  [[nodiscard]] Slot slot_end() const { return static_cast<Slot>(chunks_.size() << shift_); }

  // Frees one chunk with its vectors, and returns whether any remain. Only `free_some` may be called afterwards.
  bool free_some();

 private:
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
  [[nodiscard]] VectorBlock* address(Slot slot, std::size_t plane = 0) const;
  void compute_sums(Kernel kernel, const VectorBlock* query, std::span<const Slot> slots, double* sums) const;
  [[nodiscard]] double to_distance(double sum, const Vector& query, Slot slot) const;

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
  std::size_t size_ = 0;
  std::size_t memory_ = 0;
  mutable std::vector<VectorBlock> joined_;  // scratch space for one vector
};

}  // namespace redraft::search
