#include "server/search/vector/kernels.h"

#include <gtest/gtest.h>

#include <bit>
#include <limits>

#include "server/search/vector/half.h"
#include "tests/search/vector/random_vectors.h"

namespace redraft::search {
namespace {

// Returns the bits of the sums between the first vector and each of the others, with one pattern for all NaNs.
std::vector<std::uint64_t> sum_bits(const Kernels& kernels, Sum sum, const std::vector<Vector>& vectors) {
  std::vector<const VectorBlock*> others;
  for (std::size_t i = 1; i < vectors.size(); ++i) others.push_back(vectors[i].blocks().data());
  std::vector<double> sums(others.size());
  const Vector& query = vectors.front();
  kernels.select(query.space().type, sum)(query.blocks().data(), query.blocks().size(), others, sums.data());
  std::vector<std::uint64_t> bits(sums.size());
  for (std::size_t i = 0; i < sums.size(); ++i)
    bits[i] = std::isnan(sums[i]) ? 1 : std::bit_cast<std::uint64_t>(sums[i]);
  return bits;
}

// Passes the same seeded vectors to `visit` on every processor.
template <class Visit>
void for_each_case(const Visit& visit) {
  Random random(38);
  for (const VectorType type : kVectorTypes) {
    for (std::size_t round = 0; round < 120; ++round) {
      const VectorSpace space{type, Metric::kL2, round < 70 ? round + 1 : 1 + random.below(std::size_t{800})};
      std::vector<Vector> vectors;
      for (std::size_t count = 2 + random.below(std::size_t{10}); count > 0; --count) {
        vectors.push_back(round % 3 == 0 ? random_bits(space, random)
                                         : Vector::from_numbers(space, random_numbers(space, random)).value());
      }
      SCOPED_TRACE(testing::Message() << name_of(type) << " of dimension " << space.dimension);
      visit(Sum::kProducts, vectors);
      visit(Sum::kSquaredDifferences, vectors);
    }
  }
}

TEST(Kernels, AllInstructionSetsGiveTheSameBits) {
  if (simd_kernels().empty()) GTEST_SKIP() << "this processor runs only the portable kernels";
  for (const Kernels& kernels : simd_kernels()) {
    SCOPED_TRACE(kernels.name);
    for_each_case([&](Sum sum, const std::vector<Vector>& vectors) {
      ASSERT_EQ(sum_bits(kernels, sum, vectors), sum_bits(portable_kernels(), sum, vectors));
    });
  }
}

// Nodes with different processors or releases must rank documents alike.
TEST(Kernels, GiveTheRecordedBits) {
  std::uint64_t digest = 0;
  for_each_case([&](Sum sum, const std::vector<Vector>& vectors) {
    for (const std::uint64_t bits : sum_bits(best_kernels(), sum, vectors)) digest = mix(digest + bits);
  });
  EXPECT_EQ(digest, 16997251618958377711u);
}

TEST(Kernels, SumTheLargestIntegerVectorsExactly) {
  const VectorSpace space{VectorType::kUint8, Metric::kL2, kVectorDimensionMax};
  const Vector full = Vector::from_blob(space, std::string(space.dimension, '\xff')).value();
  const Vector zero = Vector::from_blob(space, std::string(space.dimension, '\0')).value();
  const std::vector expected{std::bit_cast<std::uint64_t>(255.0 * 255 * kVectorDimensionMax)};
  std::vector<Kernels> all = simd_kernels();
  all.push_back(portable_kernels());
  for (const Kernels& kernels : all) {
    EXPECT_EQ(sum_bits(kernels, Sum::kProducts, {full, full}), expected) << kernels.name;
    EXPECT_EQ(sum_bits(kernels, Sum::kSquaredDifferences, {zero, full}), expected) << kernels.name;
  }
}

// Checks every finite number of a 16-bit format, and the floats around the midpoint to its successor.
void check_rounding(float (*widen)(std::uint16_t), std::uint16_t (*narrow)(float), std::uint16_t infinity) {
  for (std::uint16_t half = 0; half < infinity; ++half) {
    const auto next = static_cast<std::uint16_t>(half + 1);
    const float low = widen(half);
    const float gap = next == infinity ? low - widen(static_cast<std::uint16_t>(half - 1)) : widen(next) - low;
    const float middle = low + gap / 2;
    ASSERT_GT(gap, 0);
    ASSERT_EQ(narrow(low), half);
    ASSERT_EQ(narrow(-low), half | 0x8000);
    ASSERT_EQ(narrow(std::nextafter(middle, 0.0f)), half);
    ASSERT_EQ(narrow(middle), half % 2 == 0 ? half : next);
    ASSERT_EQ(narrow(std::nextafter(middle, 2 * middle)), next);
  }
  EXPECT_EQ(narrow(std::numeric_limits<float>::max()), infinity);
  EXPECT_EQ(widen(infinity), std::numeric_limits<float>::infinity());
  EXPECT_TRUE(std::isnan(widen(narrow(std::numeric_limits<float>::quiet_NaN()))));
}

TEST(Half, RoundsToNearestAndTiesToEven) {
  EXPECT_EQ(from_float16(0x3c00), 1.0f);
  EXPECT_EQ(from_float16(0x7bff), 65504.0f);
  EXPECT_EQ(from_float16(0x8001), -0x1p-24f);
  EXPECT_EQ(from_bfloat16(0xc000), -2.0f);
  check_rounding(from_float16, to_float16, 0x7c00);
  check_rounding(from_bfloat16, to_bfloat16, 0x7f80);
}

}  // namespace
}  // namespace redraft::search
