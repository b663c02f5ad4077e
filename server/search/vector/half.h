#pragma once

#include <bit>
#include <cstdint>

namespace redraft::search {

// Conversions for the two 16-bit floating-point formats. Narrowing rounds to the nearest value, and ties to even.

[[nodiscard]] std::uint16_t to_float16(float number);
[[nodiscard]] std::uint16_t to_bfloat16(float number);

[[nodiscard]] inline float from_float16(std::uint16_t half) {
  const std::uint32_t sign = (half & 0x8000u) << 16;
  const std::uint32_t magnitude = half & 0x7fffu;
  std::uint32_t bits = (magnitude << 13) + ((127 - 15) << 23);
  if (magnitude >= 0x7c00) bits |= 0x7f800000;  // infinity or NaN
  if (magnitude < 0x400) bits = std::bit_cast<std::uint32_t>(static_cast<float>(magnitude) * 0x1p-24f);  // subnormal
  return std::bit_cast<float>(sign | bits);
}

[[nodiscard]] inline float from_bfloat16(std::uint16_t half) {
  return std::bit_cast<float>(std::uint32_t{half} << 16);
}

}  // namespace redraft::search
