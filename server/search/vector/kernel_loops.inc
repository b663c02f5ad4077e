// The loops of the SIMD kernels. kernels_simd.cc includes this file once for each instruction set, inside a namespace
// that defines `load<VectorType>(const char*)`, and with REDRAFT_KERNEL set to the attribute that enables the set.
// `load` reads the elements that fill one register after widening: to float, to double, or to 16-bit integers, for
// which `multiply` adds neighbouring products in 32 bits.

template <VectorType kType>
inline constexpr std::size_t kElementSize = kType == VectorType::kFloat64   ? 8
                                            : kType == VectorType::kFloat32 ? 4
                                            : kType < VectorType::kInt8     ? 2
                                                                            : 1;

// Computes the sums of kCount vectors at once. Their additions are independent, so they overlap in the processor, and
// so do their cache misses. `ahead` has the kCount vectors to prefetch.
template <VectorType kType, Sum kSum, std::size_t kCount>
REDRAFT_KERNEL void sum_group(const VectorBlock* query, std::size_t blocks, const VectorBlock* const* vectors,
                              const VectorBlock* const* ahead, double* sums) {
  using Loaded = decltype(load<kType>(nullptr));
  using Partial = decltype(multiply(Loaded{}, Loaded{}));
  constexpr std::size_t kRegisters = sizeof(VectorBlock) / sizeof(Partial);  // for the partial sums of one vector
  constexpr std::size_t kLoadSize = sizeof(Loaded) / sizeof(Loaded{}[0]) * kElementSize<kType>;

  Partial partial[kCount][kRegisters] = {};
  for (std::size_t block = 0; block < blocks; ++block) {
#pragma GCC unroll 8
    for (std::size_t v = 0; v < kCount; ++v) __builtin_prefetch(ahead[v] + block);
#pragma GCC unroll 8
    for (std::size_t part = 0; part < sizeof(VectorBlock) / kLoadSize; ++part) {
      const Loaded left = load<kType>(query[block].bytes + part * kLoadSize);
#pragma GCC unroll 8
      for (std::size_t v = 0; v < kCount; ++v) {
        const Loaded right = load<kType>(vectors[v][block].bytes + part * kLoadSize);
        if constexpr (kSum == Sum::kProducts) {
          partial[v][part % kRegisters] += multiply(left, right);
        } else {
          partial[v][part % kRegisters] += multiply(left - right, left - right);
        }
      }
    }
  }

#pragma GCC unroll 8
  for (std::size_t v = 0; v < kCount; ++v) {
    if constexpr (kRegisters == 4) {
      sums[v] = add_lanes((partial[v][0] + partial[v][2]) + (partial[v][1] + partial[v][3]));
    } else if constexpr (kRegisters == 2) {
      sums[v] = add_lanes(partial[v][0] + partial[v][1]);
    } else {
      sums[v] = add_lanes(partial[v][0]);
    }
  }
}

template <VectorType kType, Sum kSum>
REDRAFT_KERNEL void kernel(const VectorBlock* query, std::size_t blocks, std::span<const VectorBlock* const> vectors,
                           double* sums) {
  constexpr std::size_t kGroup = 4;
  std::size_t i = 0;
  for (; i + kGroup <= vectors.size(); i += kGroup) {
    const std::size_t ahead = std::min(i + kGroup, vectors.size() - kGroup);
    sum_group<kType, kSum, kGroup>(query, blocks, &vectors[i], &vectors[ahead], sums + i);
  }
  for (; i < vectors.size(); ++i) sum_group<kType, kSum, 1>(query, blocks, &vectors[i], &vectors.back(), sums + i);
}

template <VectorType kType>
Kernel kernel_for(Sum sum) {
  return sum == Sum::kProducts ? kernel<kType, Sum::kProducts> : kernel<kType, Sum::kSquaredDifferences>;
}

inline Kernel select(VectorType type, Sum sum) {
  switch (type) {
    case VectorType::kFloat32: return kernel_for<VectorType::kFloat32>(sum);
    case VectorType::kFloat64: return kernel_for<VectorType::kFloat64>(sum);
    case VectorType::kFloat16: return kernel_for<VectorType::kFloat16>(sum);
    case VectorType::kBfloat16: return kernel_for<VectorType::kBfloat16>(sum);
    case VectorType::kInt8: return kernel_for<VectorType::kInt8>(sum);
    case VectorType::kUint8: break;
  }
  return kernel_for<VectorType::kUint8>(sum);
}
