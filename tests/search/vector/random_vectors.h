#pragma once

#include <array>
#include <cmath>
#include <string>
#include <vector>

#include "base/little_endian.h"
#include "base/random.h"
#include "server/search/vector/vector.h"

namespace redraft::search {

inline constexpr std::array kVectorTypes = {VectorType::kFloat32,  VectorType::kFloat64, VectorType::kFloat16,
                                            VectorType::kBfloat16, VectorType::kInt8,    VectorType::kUint8};

// Returns numbers that the type holds exactly, of mixed signs and magnitudes, so that the order of a sum matters.
inline std::vector<double> random_numbers(const VectorSpace& space, Random& random) {
  constexpr std::array kSignificantBits = {24, 53, 11, 8};
  std::vector<double> numbers(space.dimension);
  for (double& number : numbers) {
    if (space.type == VectorType::kInt8 || space.type == VectorType::kUint8) {
      number = random.below(256) - (space.type == VectorType::kInt8 ? 128 : 0);
    } else {
      const int bits = kSignificantBits.at(static_cast<std::size_t>(space.type));
      const int exponent = random.below(8) - 4 - bits;
      number = std::ldexp(static_cast<double>(random.next() >> (64 - bits)), exponent);
      if (random.below(2) == 0) number = -number;
    }
  }
  return numbers;
}

// Returns a vector of arbitrary bits, which include NaN, infinity and subnormal numbers.
inline Vector random_bits(const VectorSpace& space, Random& random) {
  std::string blob;
  while (blob.size() < space.blob_size()) append_little(blob, random.next());
  blob.resize(space.blob_size());
  return Vector::from_blob(space, blob).value();
}

}  // namespace redraft::search
