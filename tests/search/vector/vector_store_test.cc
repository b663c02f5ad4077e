#include "server/search/vector/vector_store.h"

#include <gtest/gtest.h>

#include <bit>
#include <limits>
#include <map>

#include "tests/search/vector/random_vectors.h"

namespace redraft::search {
namespace {

using Numbers = std::vector<double>;
using Slot = VectorStore::Slot;

constexpr double kInfinity = std::numeric_limits<double>::infinity();
constexpr std::array kMetrics = {Metric::kL2, Metric::kIp, Metric::kCosine};

double distance_between(VectorType type, Metric metric, const Numbers& left, const Numbers& right) {
  const VectorSpace space{type, metric, left.size()};
  VectorStore store(space);
  const Slot slot = store.add(Vector::from_numbers(space, right).value(), 0);
  return store.distance(Vector::from_numbers(space, left).value(), slot);
}

TEST(Vector, ParsesTheNamesOfTypesAndMetrics) {
  for (const VectorType type : kVectorTypes) EXPECT_EQ(parse_vector_type(name_of(type)), type);
  for (const Metric metric : kMetrics) EXPECT_EQ(parse_metric(name_of(metric)), metric);
  EXPECT_EQ(parse_vector_type("bFloat16"), VectorType::kBfloat16);
  EXPECT_EQ(parse_vector_type("FLOAT"), std::nullopt);
  EXPECT_EQ(parse_metric(""), std::nullopt);
}

TEST(Vector, RefusesWrongSizesAndIntegersThatDoNotFit) {
  const VectorSpace floats{VectorType::kFloat32, Metric::kL2, 2};
  EXPECT_TRUE(Vector::from_blob(floats, "12345678"));
  EXPECT_FALSE(Vector::from_blob(floats, "1234567"));
  EXPECT_FALSE(Vector::from_blob(floats, "123456789"));
  EXPECT_FALSE(Vector::from_numbers(floats, Numbers{1}));
  for (const double number : {128.0, -129.0, 0.5, kInfinity, std::nan("")}) {
    EXPECT_FALSE(Vector::from_numbers({VectorType::kInt8, Metric::kL2, 1}, Numbers{number})) << number;
  }
  EXPECT_FALSE(Vector::from_numbers({VectorType::kUint8, Metric::kL2, 1}, Numbers{-1}));
}

TEST(Distance, FollowsTheDefinitionsOfRedis) {
  for (const VectorType type : kVectorTypes) {
    EXPECT_EQ(distance_between(type, Metric::kL2, {1, 2}, {4, 6}), 25);
    EXPECT_EQ(distance_between(type, Metric::kIp, {1, 2}, {4, 6}), -15);
    EXPECT_EQ(distance_between(type, Metric::kCosine, {1, 2}, {3, 6}), 0);
    EXPECT_EQ(distance_between(type, Metric::kCosine, {5, 0}, {0, 3}), 1);
    EXPECT_EQ(distance_between(type, Metric::kCosine, {0, 0}, {1, 3}), 1);
  }
  EXPECT_EQ(distance_between(VectorType::kInt8, Metric::kCosine, {1, -2}, {-2, 4}), 2);
}

TEST(Distance, CosineDoesNotDependOnTheScale) {
  for (const double scale : {0x1p120, 0x1p-120}) {
    for (const VectorType type : {VectorType::kFloat32, VectorType::kBfloat16}) {
      EXPECT_EQ(distance_between(type, Metric::kCosine, {3 * scale, 4 * scale}, {scale, 0}), 0.4f);
    }
    const double extreme = std::pow(scale, 8);
    EXPECT_EQ(distance_between(VectorType::kFloat64, Metric::kCosine, {3 * extreme, 4 * extreme}, {extreme, 0}), 0.4);
  }
}

TEST(Distance, IsNeverNaN) {
  Random random(1);
  for (const Metric metric : kMetrics) {
    EXPECT_EQ(distance_between(VectorType::kFloat32, metric, {1, std::nan("")}, {1, 2}), kInfinity);
    EXPECT_EQ(distance_between(VectorType::kFloat32, metric, {kInfinity, kInfinity}, {1, -1}), kInfinity);
    for (const VectorType type : kVectorTypes) {
      const VectorSpace space{type, metric, 5};
      VectorStore store(space);
      for (int i = 0; i < 500; ++i) {
        const Slot slot = store.add(random_bits(space, random), 0);
        ASSERT_FALSE(std::isnan(store.distance(random_bits(space, random), slot)));
      }
    }
  }
}

TEST(Distance, AgreesWithLongDoubleArithmetic) {
  Random random(2);
  for (int round = 0; round < 900; ++round) {
    const VectorSpace space{kVectorTypes.at(round % 6), kMetrics.at(round / 6 % 3), 2 + random.below(std::size_t{300})};
    const Numbers left = random_numbers(space, random);
    const Numbers right = random_numbers(space, random);
    long double squares = 0, product = 0, left_norm = 0, right_norm = 0;
    for (std::size_t i = 0; i < space.dimension; ++i) {
      const long double x = left[i], y = right[i];
      squares += (x - y) * (x - y);
      product += x * y;
      left_norm += x * x;
      right_norm += y * y;
    }
    const long double norms = std::sqrt(left_norm * right_norm);
    const std::array exact = {squares, 1 - product, 1 - product / norms};
    const std::array magnitude = {squares, 1 + norms, 1.0L};
    const auto metric = static_cast<std::size_t>(space.metric);
    const long double error = distance_between(space.type, space.metric, left, right) - exact.at(metric);
    ASSERT_LE(std::fabs(error), magnitude.at(metric) * (space.type == VectorType::kFloat64 ? 2e-15L : 1e-6L)) << round;
    if (space.metric != Metric::kIp) {
      ASSERT_EQ(distance_between(space.type, space.metric, left, left), 0);
    }
  }
}

// Returns a vector for which the upper plane is misleading: close to `base`, with extreme lower bits, or of any scale.
Vector hard_vector(const VectorSpace& space, const Numbers& base, Random& random) {
  const int style = random.below(8);
  if (style == 0) return random_bits(space, random);
  const int exponent = style == 1 ? random.below(160) - 80 : 0;
  const bool negated = random.below(4) == 0;
  std::string blob;
  for (const double number : style == 2 ? random_numbers(space, random) : base) {
    auto bits = std::bit_cast<std::uint32_t>(static_cast<float>(std::ldexp(negated ? -number : number, exponent)));
    if (style == 3) bits |= 0xffff;
    if (style == 4) bits &= 0xffff0000;
    if (style == 5) bits = (bits | 0xffff) + 1;
    if (style == 6) bits += random.below(3u);
    append_little(blob, bits);
  }
  return Vector::from_blob(space, blob).value();
}

TEST(Distance, IsExactUpToTheBoundAndStaysAboveItOtherwise) {
  Random random(5);
  std::size_t understated = 0;
  for (int round = 0; round < 60; ++round) {
    const VectorSpace space{VectorType::kFloat32, kMetrics.at(round % 3), 96 + random.below(std::size_t{200})};
    const Numbers base = random_numbers(space, random);
    VectorStore store(space);
    std::vector<Slot> slots;
    while (slots.size() < 24) slots.push_back(store.add(hard_vector(space, base, random), 0));
    for (int queries = 0; queries < 8; ++queries) {
      const Vector query = hard_vector(space, base, random);
      Numbers exact(slots.size()), bounded(slots.size());
      store.distances(query, slots, exact);
      const double bound = exact[random.below(slots.size())];
      store.distances(query, slots, bounded, bound);
      for (std::size_t i = 0; i < slots.size(); ++i) {
        ASSERT_EQ(store.distance(query, slots[i], exact[i]), exact[i]) << round;
        ASSERT_LE(bounded[i], exact[i]);
        ASSERT_TRUE(bounded[i] == exact[i] || bounded[i] > bound);
        understated += bounded[i] < exact[i] ? 1 : 0;
      }
    }
  }
  EXPECT_GT(understated, 1000u) << "the bound saves work";
}

// Each vector is so large that a few hundred fill several chunks. Its first element is its owner.
TEST(VectorStore, KeepsItsVectorsThroughRandomChanges) {
  const VectorSpace space{VectorType::kFloat64, Metric::kIp, 5000};
  const auto vector_of = [&](VectorStore::Owner owner) {
    std::string blob(space.blob_size(), '\0');
    store_little(blob.data(), static_cast<double>(owner));
    return Vector::from_blob(space, blob).value();
  };
  const Vector query = vector_of(1);
  Random random(3);
  VectorStore store(space);
  std::map<Slot, VectorStore::Owner> model;
  VectorStore::Owner owners = 0;
  for (const std::size_t target : {300, 40, 200, 0, 120, 0}) {
    while (model.size() != target) {
      if (model.empty() || random.below(4) < (model.size() < target ? 3 : 1)) {
        ++owners;
        ASSERT_TRUE(model.emplace(store.add(vector_of(owners), owners), owners).second);
      } else {
        const auto victim = std::next(model.begin(), static_cast<std::ptrdiff_t>(random.below(model.size())));
        store.remove(victim->first);
        model.erase(victim);
      }
    }
    std::map<Slot, VectorStore::Owner> found;
    std::vector<Slot> slots;
    for (Slot from = 0; from < store.slot_end();) {
      from = store.used_slots(from, 1 + random.below(std::size_t{400}), slots);
      Numbers distances(slots.size());
      store.distances(query, slots, distances);
      for (std::size_t i = 0; i < slots.size(); ++i) {
        found[slots[i]] = store.owner(slots[i]);
        ASSERT_EQ(distances[i], 1 - static_cast<double>(store.owner(slots[i])));
      }
    }
    ASSERT_EQ(found, model);
    ASSERT_EQ(store.size(), model.size());
    ASSERT_LE(store.slot_end(), 6u * 64) << "slots are reused";
  }
  EXPECT_LT(store.memory(), 3u << 20) << "one empty chunk remains";
}

TEST(VectorStore, StartsSmallAndIsFreedInSlices) {
  const VectorSpace space{VectorType::kFloat32, Metric::kCosine, 768};
  Random random(4);
  const Vector vector = Vector::from_numbers(space, random_numbers(space, random)).value();
  VectorStore store(space);
  std::vector<Slot> slots{store.add(vector, 0)};
  EXPECT_LT(store.memory(), 2 * space.blob_size());
  while (slots.size() < 2000) slots.push_back(store.add(vector, 0));
  EXPECT_LT(store.memory(), slots.size() * space.blob_size() * 11 / 10);
  Numbers distances(slots.size(), -1);
  store.distances(vector, slots, distances);
  EXPECT_EQ(distances, Numbers(slots.size(), 0));

  EXPECT_TRUE(store.free_some());
  EXPECT_TRUE(store.free_some());
  EXPECT_FALSE(store.free_some());
  EXPECT_EQ(store.memory(), 0u);
}

}  // namespace
}  // namespace redraft::search
