// Random samples of keys, from which eviction chooses its victims.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>

#include "server/store/store.h"
#include "tests/store/draw.h"

namespace redraft::store {
namespace {

void fill_for_sampling(Store& store, const std::string& prefix, std::size_t keys) {
  store.begin_entry(1, 1000);
  for (std::size_t i = 0; i < keys; ++i)
    store.set_string(0, prefix + std::to_string(i), "v", i % 2 == 0 ? 0 : 5000 + i);
}

TEST(Sampling, ASampleHasAsManyDifferentKeysAsWereAskedForOrExist) {
  Draw draw(1);
  for (const std::size_t keys : std::array<std::size_t, 5>{0, 1, 3, 40, 1000}) {
    for (const char* prefix : {"key", "{one slot}"}) {
      Store store({.databases = 1, .hash_seed = 1});
      fill_for_sampling(store, prefix, keys);
      for (std::size_t count = 1; count <= 64; count += 9) {
        std::set<std::string> names;
        store.sample(0, draw.next(), count, false,
                     [&](const Key& key) { EXPECT_TRUE(names.emplace(key.name()).second); });
        EXPECT_EQ(names.size(), std::min(count, keys));
      }
    }
  }
}

TEST(Sampling, NoKeyOfASlotIsLeftOutOrMuchPreferred) {
  Store store({.databases = 1, .hash_seed = 1});
  fill_for_sampling(store, "{tag}", 500);
  const std::uint64_t slot = slot_of("tag");
  Draw draw(2);
  std::map<std::string, int> times;
  for (int round = 0; round < 10'000; ++round) {
    const std::uint64_t random = draw.next() / kSlotCount * kSlotCount + slot;
    store.sample(0, random, 5, false, [&](const Key& key) { ++times[std::string(key.name())]; });
  }
  ASSERT_EQ(times.size(), 500u);
  for (const auto& [name, count] : times) {  // the mean is 100
    EXPECT_GT(count, 25) << name;
    EXPECT_LT(count, 400) << name;
  }
}

TEST(Sampling, KeysAreDrawnEvenlyHoweverTheirExpiryTimesCluster) {
  Store store({.databases = 1, .hash_seed = 1});
  store.begin_entry(1, 1000);
  for (std::uint64_t i = 0; i < 10'000; ++i) {
    store.set_string(0, "key" + std::to_string(i), "v", (i < 9'900 ? 600'000 : 86'400'000) + i);
  }
  Draw draw(4);
  std::size_t late = 0;
  std::set<std::string> seen;
  for (int round = 0; round < 4'000; ++round) {
    store.sample(0, draw.next(), 5, true, [&](const Key& key) {
      if (key.deadline_ms() >= 86'400'000) ++late;
      seen.emplace(key.name());
    });
  }
  EXPECT_GT(late, 50U);  // of 20,000 samples, 200 are expected
  EXPECT_LT(late, 800U);
  EXPECT_GT(seen.size(), 7'000U);
}

TEST(Sampling, PrefetchingALargeStoreChangesNoSample) {
  Store store({.databases = 1, .hash_seed = 1});
  fill_for_sampling(store, "key", 50'000);
  Draw draw(3);
  std::array<std::uint64_t, Store::kPrefetchMax> randoms{};
  std::ranges::generate(randoms, [&] { return draw.next(); });
  for (const bool with_deadline : {false, true}) {
    const auto samples = [&] {
      std::string names;
      for (const std::uint64_t random : randoms) {
        store.sample(0, random, 5, with_deadline, [&](const Key& key) {
          EXPECT_TRUE(key.has_deadline() || !with_deadline);
          names += key.name();
        });
      }
      return names;
    };
    const std::string before = samples();
    store.prefetch_samples(0, randoms, 5, with_deadline);
    EXPECT_EQ(samples(), before);
  }
}

}  // namespace
}  // namespace redraft::store
