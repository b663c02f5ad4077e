#include "server/search/vector/kernels.h"

#include <array>
#include <cstdint>

#include "base/little_endian.h"
#include "server/search/vector/half.h"

namespace redraft::search {
namespace {

template <VectorType kType>
auto portable_element(const VectorBlock* vector, std::size_t i) {
  const char* const bytes = reinterpret_cast<const char*>(vector);
  if constexpr (kType == VectorType::kFloat32) return load_little<float>(bytes + 4 * i);
  if constexpr (kType == VectorType::kFloat64) return load_little<double>(bytes + 8 * i);
  if constexpr (kType == VectorType::kFloat16) return from_float16(load_little<std::uint16_t>(bytes + 2 * i));
  if constexpr (kType == VectorType::kBfloat16) return from_bfloat16(load_little<std::uint16_t>(bytes + 2 * i));
  if constexpr (kType == VectorType::kInt8) return std::int32_t{load_little<std::int8_t>(bytes + i)};
  if constexpr (kType == VectorType::kUint8) return std::int32_t{load_little<std::uint8_t>(bytes + i)};
}

static_assert(kVectorDimensionMax * 255 * 255 <= INT32_MAX, "sums of integer elements fit into 32 bits");

template <VectorType kType, Sum kSum>
void portable_kernel(const VectorBlock* query, std::size_t blocks, std::span<const VectorBlock* const> vectors,
                     double* sums) {
  using Number = decltype(portable_element<kType>(query, 0));
  constexpr std::size_t kLanes = sizeof(VectorBlock) / sizeof(Number);
  const std::size_t elements = blocks * sizeof(VectorBlock) / element_size(kType);
  for (const VectorBlock* vector : vectors) {
    std::array<Number, kLanes> partial{};
    for (std::size_t first = 0; first < elements; first += kLanes) {
      for (std::size_t lane = 0; lane < kLanes; ++lane) {
        const Number left = portable_element<kType>(query, first + lane);
        const Number right = portable_element<kType>(vector, first + lane);
        partial[lane] += kSum == Sum::kProducts ? left * right : (left - right) * (left - right);
      }
    }
    for (std::size_t half = kLanes / 2; half > 0; half /= 2) {
      for (std::size_t lane = 0; lane < half; ++lane) partial[lane] += partial[lane + half];
    }
    *sums++ = partial[0];
  }
}

template <VectorType kType>
Kernel portable_kernel_for(Sum sum) {
  return sum == Sum::kProducts ? portable_kernel<kType, Sum::kProducts>
                               : portable_kernel<kType, Sum::kSquaredDifferences>;
}

Kernel select_portable(VectorType type, Sum sum) {
  switch (type) {
    case VectorType::kFloat32:
      return portable_kernel_for<VectorType::kFloat32>(sum);
    case VectorType::kFloat64:
      return portable_kernel_for<VectorType::kFloat64>(sum);
    case VectorType::kFloat16:
      return portable_kernel_for<VectorType::kFloat16>(sum);
    case VectorType::kBfloat16:
      return portable_kernel_for<VectorType::kBfloat16>(sum);
    case VectorType::kInt8:
      return portable_kernel_for<VectorType::kInt8>(sum);
    case VectorType::kUint8:
      break;
  }
  return portable_kernel_for<VectorType::kUint8>(sum);
}

}  // namespace

Kernels portable_kernels() {
  return {"portable", select_portable};
}

const Kernels& best_kernels() {
  static const Kernels best = simd_kernels().empty() ? portable_kernels() : simd_kernels().back();
  return best;
}

}  // namespace redraft::search
