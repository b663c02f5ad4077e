#pragma once

#include <cstddef>
#include <span>

#include "server/search/vector/vector.h"

// A scan of long vectors is limited by the speed of memory. FLOAT32 vectors are therefore stored as two planes, with
// the upper and the lower 16 bits of each element. The upper plane is a BFLOAT16 vector close to the original, and its
// sum with a query's upper plane bounds the exact sum. For most vectors that bound shows that they are too far away,
// and their lower plane is never read. Results stay exact, and the planes take no more memory than the vector.
namespace redraft::search {

// Short vectors are not split, because the bound would cost more than it saves.
[[nodiscard]] inline bool has_planes(const VectorSpace& space) {
  return space.type == VectorType::kFloat32 && space.dimension >= 96;
}

// Returns the number of blocks in one plane.
[[nodiscard]] inline std::size_t plane_blocks(const VectorSpace& space) {
  return (block_count(space) + 1) / 2;
}

// Each plane must have plane_blocks() blocks.
[[nodiscard]] PlaneError split_planes(std::span<const VectorBlock> vector, VectorBlock* upper, VectorBlock* lower);
void join_planes(const VectorBlock* upper, const VectorBlock* lower, std::span<VectorBlock> vector);

// `estimate` is a kernel's sum for the upper planes of two vectors with finite slack. Returns a sum whose distance is
// at most that of the kernel's sum for the vectors themselves.
[[nodiscard]] double nearest_possible_sum(Metric metric, double estimate, PlaneError left, PlaneError right);

}  // namespace redraft::search
