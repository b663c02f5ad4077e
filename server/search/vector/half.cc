#include "server/search/vector/half.h"

#include <cmath>

namespace redraft::search {
namespace {

std::uint32_t shift_and_round(std::uint32_t bits, int shift) {
  return (bits + (1u << (shift - 1)) - 1 + ((bits >> shift) & 1)) >> shift;
}

}  // namespace

std::uint16_t to_float16(float number) {
  if (std::isnan(number)) return 0x7e00;
  const float magnitude = std::fabs(number);
  std::uint32_t half = 0x7c00;  // infinity
  if (magnitude < 0x1p-14f) {
    half = static_cast<std::uint32_t>(std::nearbyint(magnitude * 0x1p24f));  // subnormal
  } else if (magnitude < 0x1p16f) {
    half = shift_and_round(std::bit_cast<std::uint32_t>(magnitude) - ((127 - 15) << 23), 13);
  }
  return static_cast<std::uint16_t>(std::signbit(number) ? half | 0x8000 : half);
}

std::uint16_t to_bfloat16(float number) {
  if (std::isnan(number)) return 0x7fc0;
  return static_cast<std::uint16_t>(shift_and_round(std::bit_cast<std::uint32_t>(number), 16));
}

}  // namespace redraft::search
