#include "server/search/vector/planes.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <limits>

namespace redraft::search {
namespace {

constexpr std::size_t kBlockFloats = sizeof(VectorBlock) / sizeof(float);
using FloatBits = std::array<std::uint32_t, kBlockFloats>;
using HalfBits = std::array<std::uint16_t, kBlockFloats>;

}  // namespace

PlaneError split_planes(std::span<const VectorBlock> vector, VectorBlock* upper, VectorBlock* lower) {
  upper[(vector.size() - 1) / 2] = lower[(vector.size() - 1) / 2] = VectorBlock();  // may be only half used
  double squares = 0;
  double lost_squares = 0;
  for (std::size_t block = 0; block < vector.size(); ++block) {
    const auto bits = std::bit_cast<FloatBits>(vector[block]);
    HalfBits high, low;
    for (std::size_t i = 0; i < kBlockFloats; ++i) {
      high[i] = static_cast<std::uint16_t>(bits[i] >> 16);
      low[i] = static_cast<std::uint16_t>(bits[i]);
      const double element = std::bit_cast<float>(bits[i]);
      const double lost = element - std::bit_cast<float>(bits[i] & 0xffff0000);
      squares += element * element;
      lost_squares += lost * lost;
    }
    std::memcpy(upper[block / 2].bytes + block % 2 * sizeof high, high.data(), sizeof high);
    std::memcpy(lower[block / 2].bytes + block % 2 * sizeof low, low.data(), sizeof low);
  }
  const double norm = std::sqrt(squares);
  if (!(norm >= 0x1p-30 && norm <= 0x1p30)) return {norm, std::numeric_limits<double>::infinity()};
  // A term of a kernel's sum is rounded once for each block and at most 8 more times, each time by at most 2^-24. The
  // margin is four times that, which covers both the estimate and the exact sum.
  const double margin = static_cast<double>(vector.size() + 8) * 0x1p-22;
  return {norm, std::sqrt(lost_squares) + margin * norm};
}

void join_planes(const VectorBlock* upper, const VectorBlock* lower, std::span<VectorBlock> vector) {
  using Halves [[gnu::vector_size(16)]] = std::uint16_t;  // a register of SSE2 or NEON
  const char* const highs = reinterpret_cast<const char*>(upper);
  const char* const lows = reinterpret_cast<const char*>(lower);
  char* const out = reinterpret_cast<char*>(vector.data());
  for (std::size_t at = 0; at < vector.size_bytes() / 2; at += sizeof(Halves)) {
    Halves high, low;
    std::memcpy(&high, highs + at, sizeof high);
    std::memcpy(&low, lows + at, sizeof low);
    const Halves first = __builtin_shufflevector(low, high, 0, 8, 1, 9, 2, 10, 3, 11);
    const Halves second = __builtin_shufflevector(low, high, 4, 12, 5, 13, 6, 14, 7, 15);
    std::memcpy(out + 2 * at, &first, sizeof first);
    std::memcpy(out + 2 * at + sizeof first, &second, sizeof second);
  }
}

double nearest_possible_sum(Metric metric, double estimate, PlaneError left, PlaneError right) {
  // The Cauchy-Schwarz inequality bounds the products, and the triangle inequality bounds the differences.
  if (metric != Metric::kL2) return estimate + left.slack * right.norm + right.slack * left.norm;
  const double root = std::max(0.0, std::sqrt(estimate) - left.slack - right.slack);
  return root * root;
}

}  // namespace redraft::search
