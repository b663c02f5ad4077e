// Tests the check that the inputs of an import are a whole Redis Cluster, from their keys alone.

#include "server/redis_link/slot_coverage.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <random>
#include <string>
#include <vector>

#include "server/store/slot.h"

namespace redraft::redis_link {
namespace {

const int kCoverageSeeds = std::getenv("REDRAFT_LONG") != nullptr ? 1000 : 40;

// Returns keys as applications name them: a counter between two random words, which may be a hash tag.
std::vector<std::string> counted_keys(std::mt19937& random, std::size_t count) {
  const auto word = [&] {
    std::string letters(random() % 12, ' ');
    for (char& letter : letters) letter = static_cast<char>('a' + random() % 26);
    return letters;
  };
  const bool tagged = random() % 4 == 0;
  const std::string prefix = word() + (tagged ? "{" : ":");
  const std::string suffix = word() + (tagged ? "}" : "");
  const std::size_t first = random() % 2 == 0 ? 0 : 100'000;
  std::vector<std::string> keys;
  keys.reserve(count);
  for (std::size_t i = 0; i < count; ++i) keys.push_back(prefix + std::to_string(first + i) + suffix);
  return keys;
}

std::vector<KeyCensus> dumps_of_masters(const std::vector<std::string>& keys, std::size_t masters) {
  std::vector<KeyCensus> dumps(masters);
  for (const std::string& key : keys) dumps[store::slot_of(key) * masters / store::kSlotCount].add_key(0, key);
  return dumps;
}

// Very regular keys of a small cluster can leave exactly the slots of one more master empty.
TEST(SlotCoverage, WholeDataSetsPass) {
  int small_clusters_refused = 0;
  for (int seed = 0; seed < kCoverageSeeds; ++seed) {
    std::mt19937 random(seed);
    const std::size_t count = std::vector<std::size_t>{0, 1, 5, 30, 100, 1000}[random() % 6];
    const std::vector<std::string> keys = counted_keys(random, count);
    EXPECT_EQ(SlotCoverage::of(dumps_of_masters(keys, 1), {}).problem, "") << seed;
    if (SlotCoverage::of(dumps_of_masters(keys, 2 + random() % 5), {}).problem.empty()) continue;
    EXPECT_LE(count, 100U) << seed;
    ++small_clusters_refused;
  }
  EXPECT_LE(small_clusters_refused, kCoverageSeeds / 100);
}

TEST(SlotCoverage, AMissingMasterIsFound) {
  for (int seed = 0; seed < kCoverageSeeds; ++seed) {
    std::mt19937 random(seed);
    const std::vector<std::string> keys = counted_keys(random, 1500);
    std::vector<KeyCensus> dumps = dumps_of_masters(keys, 3 + random() % 6);
    const std::size_t lost = random() % dumps.size();
    if (dumps[lost].slots.empty()) continue;
    dumps[lost] = dumps[(lost + 1) % dumps.size()];
    if (random() % 2 == 0) dumps.erase(dumps.begin() + static_cast<std::ptrdiff_t>(lost));
    EXPECT_THAT(SlotCoverage::of(dumps, {}).problem, ::testing::HasSubstr("dump is missing")) << seed;
  }
}

TEST(SlotCoverage, FewKeysGiveAWarning) {
  std::vector<KeyCensus> dumps = dumps_of_masters({"a", "b", "c"}, 3);
  dumps.pop_back();
  const SlotCoverage coverage = SlotCoverage::of(dumps, {});
  EXPECT_EQ(coverage.problem, "");
  EXPECT_THAT(coverage.notes, ::testing::ElementsAre(::testing::HasSubstr("too few keys")));
}

}  // namespace
}  // namespace redraft::redis_link
