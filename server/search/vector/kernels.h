#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "server/search/vector/vector.h"

namespace redraft::search {

enum class Sum : bool { kProducts, kSquaredDifferences };

// Stores in `sums[i]` the sum over the elements of `query` and `vectors[i]`, which all have `blocks` blocks.
//
// Every kernel gives the same bits, so that all nodes rank documents alike. Element i is added to partial sum i % 16 in
// single precision, or for FLOAT64 to partial sum i % 8 in double precision. Products are rounded before they are added
// (no fused multiply-add). The upper half of the partial sums is then added to the lower half until one sum remains.
// Sums of integers are exact. Only the sign and payload of a NaN may differ.
using Kernel = void (*)(const VectorBlock* query, std::size_t blocks, std::span<const VectorBlock* const> vectors,
                        double* sums);

// The kernels for one instruction set.
struct Kernels {
  std::string_view name;
  Kernel (*select)(VectorType type, Sum sum);
};

[[nodiscard]] Kernels portable_kernels();
// Returns the SIMD kernels that this processor can run, with the fastest last.
[[nodiscard]] std::vector<Kernels> simd_kernels();
[[nodiscard]] const Kernels& best_kernels();

}  // namespace redraft::search
