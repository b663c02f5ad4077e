#include <algorithm>
#include <cstdint>

#include "server/search/vector/kernels.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

namespace redraft::search {
namespace {

// Registers as vector types of GCC and clang, which have the arithmetic operators and subscripts.
using Floats4 [[gnu::vector_size(16)]] = float;
using Doubles2 [[gnu::vector_size(16)]] = double;
using Ints4 [[gnu::vector_size(16)]] = std::int32_t;

// `add_lanes` adds the upper half of a register to the lower half until one number remains.
[[maybe_unused]] float add_lanes(Floats4 lanes) {
  return (lanes[0] + lanes[2]) + (lanes[1] + lanes[3]);
}
[[maybe_unused]] double add_lanes(Doubles2 lanes) {
  return lanes[0] + lanes[1];
}
[[maybe_unused]] std::int32_t add_lanes(Ints4 lanes) {
  return (lanes[0] + lanes[2]) + (lanes[1] + lanes[3]);
}

#if defined(__x86_64__)

namespace avx2 {
#define REDRAFT_KERNEL [[gnu::target("avx2,f16c")]]

using Floats [[gnu::vector_size(32)]] = float;
using Doubles [[gnu::vector_size(32)]] = double;
using Shorts [[gnu::vector_size(32)]] = std::int16_t;
using Ints [[gnu::vector_size(32)]] = std::int32_t;

template <VectorType kType>
REDRAFT_KERNEL auto load(const char* at) {
  if constexpr (kType == VectorType::kFloat32) {
    return Floats(_mm256_load_ps(reinterpret_cast<const float*>(at)));
  } else if constexpr (kType == VectorType::kFloat64) {
    return Doubles(_mm256_load_pd(reinterpret_cast<const double*>(at)));
  } else {
    const __m128i narrow = _mm_load_si128(reinterpret_cast<const __m128i*>(at));
    if constexpr (kType == VectorType::kFloat16) return Floats(_mm256_cvtph_ps(narrow));
    if constexpr (kType == VectorType::kBfloat16) return Floats(_mm256_slli_epi32(_mm256_cvtepu16_epi32(narrow), 16));
    if constexpr (kType == VectorType::kInt8) return Shorts(_mm256_cvtepi8_epi16(narrow));
    if constexpr (kType == VectorType::kUint8) return Shorts(_mm256_cvtepu8_epi16(narrow));
  }
}

template <class Register>
REDRAFT_KERNEL Register multiply(Register left, Register right) {
  return left * right;
}
REDRAFT_KERNEL Ints multiply(Shorts left, Shorts right) {
  return Ints(_mm256_madd_epi16(__m256i(left), __m256i(right)));
}

template <class Register>
REDRAFT_KERNEL auto add_lanes(Register lanes) {
  if constexpr (sizeof(lanes[0]) == 8) {
    return search::add_lanes(__builtin_shufflevector(lanes, lanes, 0, 1) + __builtin_shufflevector(lanes, lanes, 2, 3));
  } else {
    return search::add_lanes(__builtin_shufflevector(lanes, lanes, 0, 1, 2, 3) +
                             __builtin_shufflevector(lanes, lanes, 4, 5, 6, 7));
  }
}

#include "server/search/vector/kernel_loops.inc"
#undef REDRAFT_KERNEL
}  // namespace avx2

namespace avx512 {
#define REDRAFT_KERNEL [[gnu::target("avx2,f16c,avx512f,avx512bw")]]

using Floats [[gnu::vector_size(64)]] = float;
using Doubles [[gnu::vector_size(64)]] = double;
using Shorts [[gnu::vector_size(64)]] = std::int16_t;
using Ints [[gnu::vector_size(64)]] = std::int32_t;

template <VectorType kType>
REDRAFT_KERNEL auto load(const char* at) {
  if constexpr (kType == VectorType::kFloat32) {
    return Floats(_mm512_load_ps(at));
  } else if constexpr (kType == VectorType::kFloat64) {
    return Doubles(_mm512_load_pd(at));
  } else {
    const __m256i narrow = _mm256_load_si256(reinterpret_cast<const __m256i*>(at));
    if constexpr (kType == VectorType::kFloat16) return Floats(_mm512_cvtph_ps(narrow));
    if constexpr (kType == VectorType::kBfloat16) return Floats(_mm512_slli_epi32(_mm512_cvtepu16_epi32(narrow), 16));
    if constexpr (kType == VectorType::kInt8) return Shorts(_mm512_cvtepi8_epi16(narrow));
    if constexpr (kType == VectorType::kUint8) return Shorts(_mm512_cvtepu8_epi16(narrow));
  }
}

template <class Register>
REDRAFT_KERNEL Register multiply(Register left, Register right) {
  return left * right;
}
REDRAFT_KERNEL Ints multiply(Shorts left, Shorts right) {
  return Ints(_mm512_madd_epi16(__m512i(left), __m512i(right)));
}

template <class Register>
REDRAFT_KERNEL auto add_lanes(Register lanes) {
  if constexpr (sizeof(lanes[0]) == 8) {
    return avx2::add_lanes(__builtin_shufflevector(lanes, lanes, 0, 1, 2, 3) +
                           __builtin_shufflevector(lanes, lanes, 4, 5, 6, 7));
  } else {
    return avx2::add_lanes(__builtin_shufflevector(lanes, lanes, 0, 1, 2, 3, 4, 5, 6, 7) +
                           __builtin_shufflevector(lanes, lanes, 8, 9, 10, 11, 12, 13, 14, 15));
  }
}

#include "server/search/vector/kernel_loops.inc"
#undef REDRAFT_KERNEL
}  // namespace avx512

#elif defined(__aarch64__)

namespace neon {
#define REDRAFT_KERNEL

template <VectorType kType>
auto load(const char* at) {
  [[maybe_unused]] const auto* const halves = reinterpret_cast<const std::uint16_t*>(at);
  if constexpr (kType == VectorType::kFloat32) return vld1q_f32(reinterpret_cast<const float*>(at));
  if constexpr (kType == VectorType::kFloat64) return vld1q_f64(reinterpret_cast<const double*>(at));
  if constexpr (kType == VectorType::kFloat16) return vcvt_f32_f16(vreinterpret_f16_u16(vld1_u16(halves)));
  if constexpr (kType == VectorType::kBfloat16) return vreinterpretq_f32_u32(vshll_n_u16(vld1_u16(halves), 16));
  if constexpr (kType == VectorType::kInt8) return vmovl_s8(vld1_s8(reinterpret_cast<const std::int8_t*>(at)));
  if constexpr (kType == VectorType::kUint8) {
    return vreinterpretq_s16_u16(vmovl_u8(vld1_u8(reinterpret_cast<const std::uint8_t*>(at))));
  }
}

Floats4 multiply(float32x4_t left, float32x4_t right) {
  return Floats4(vmulq_f32(left, right));
}
Doubles2 multiply(float64x2_t left, float64x2_t right) {
  return Doubles2(vmulq_f64(left, right));
}
Ints4 multiply(int16x8_t left, int16x8_t right) {
  return Ints4(vmlal_high_s16(vmull_s16(vget_low_s16(left), vget_low_s16(right)), left, right));
}

#include "server/search/vector/kernel_loops.inc"
#undef REDRAFT_KERNEL
}  // namespace neon

#endif

}  // namespace

std::vector<Kernels> simd_kernels() {
  std::vector<Kernels> supported;
#if defined(__x86_64__)
  if (!__builtin_cpu_supports("avx2") || !__builtin_cpu_supports("f16c")) return supported;
  supported.push_back({"avx2", avx2::select});
  if (__builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw")) {
    supported.push_back({"avx512", avx512::select});
  }
#elif defined(__aarch64__)
  supported.push_back({"neon", neon::select});  // every arm64 processor has NEON
#endif
  return supported;
}

}  // namespace redraft::search
