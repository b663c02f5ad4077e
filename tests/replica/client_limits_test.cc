#include "server/replica/client_limits.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <vector>

namespace redraft::replica {
namespace {

TEST(StallWatch, CountsOnlySecondsInARowWithoutProgressOrExcuse) {
  constexpr ClientLimit kLimit{.patience_s = 2};
  StallWatch watch;
  watch.check(9, 10, false);
  EXPECT_TRUE(watch.is_stalled());
  watch.check(19, 10, false);
  EXPECT_FALSE(watch.is_stalled());
  watch.check(19, 10, false);
  watch.check(19, 10, true);
  watch.check(5, 10, false);  // a total that has fallen is no progress
  EXPECT_FALSE(watch.has_outlasted(kLimit));
  watch.check(14, 10, false);
  EXPECT_TRUE(watch.has_outlasted(kLimit));
}

TEST(StallWatch, AddsUpShortIntervals) {
  constexpr ClientLimit kLimit{.patience_s = 1};
  StallWatch watch;
  watch.count(true, 900);
  watch.count(false, 100);
  watch.count(true, 900);
  EXPECT_FALSE(watch.has_outlasted(kLimit));
  watch.count(true, 100);
  EXPECT_TRUE(watch.has_outlasted(kLimit));
}

struct Holder {
  std::uint64_t bytes = 0;
  bool no_evict = false;
};

// The model closes the oldest of the largest clients, one at a time.
std::vector<Holder*> closed_by_model(std::vector<Holder>& holders, const ClientLimit& limit, std::uint64_t max) {
  std::vector<Holder*> closed;
  for (std::size_t round = 0; round < holders.size(); ++round) {
    std::uint64_t held = 0;
    Holder* largest = nullptr;
    for (Holder& one : holders) {
      if (std::ranges::contains(closed, &one)) continue;
      held += one.bytes;
      const bool is_exempt = one.no_evict && limit.spares_no_evict;
      if (!is_exempt && (largest == nullptr || one.bytes > largest->bytes)) largest = &one;
    }
    if (held >= max && largest != nullptr) closed.push_back(largest);
  }
  return closed;
}

TEST(Victims, AreThoseThatAModelCloses) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    std::mt19937_64 random(seed);
    const ClientLimit& limit = seed % 2 == 0 ? client_limits::kMaxmemoryClients : client_limits::kFullNode;
    std::vector<Holder> holders(random() % 20);
    Victims<Holder> victims(limit);
    for (Holder& one : holders) {
      one = {random() % 10, random() % 4 == 0};
      victims.add(one, one.bytes, one.bytes, one.no_evict);
    }
    const std::uint64_t max = 1 + random() % 80;
    EXPECT_EQ(victims.choose([max](std::uint64_t left, std::uint64_t) { return left >= max; }),
              closed_by_model(holders, limit, max))
        << "seed " << seed;
  }
}

}  // namespace
}  // namespace redraft::replica
