#include <gtest/gtest.h>

#include "base/random.h"
#include "server/replica/apply_record.h"

namespace redraft::replica {
namespace {

class IndexingCrashes : public ::testing::Test {
 protected:
  void SetUp() override { restart(); }
  void restart() { record_.begin_process(1, ++boot_); }
  void crash_in(std::uint64_t value, std::uint64_t applied) {
    record_.end_entry(applied);
    record_.indexing().begin_value(value);
    restart();
  }
  void index_through(std::uint64_t applied) {
    record_.end_entry(applied);
    record_.note_indexes_complete();
  }
  bool is_poison(std::uint64_t value) { return record_.indexing().is_poison(value); }

  ApplyRecord record_;
  std::uint64_t boot_ = 0;
};

TEST_F(IndexingCrashes, AKillIsForgottenOnlyWhenTheNodeHasCaughtUp) {
  crash_in(7, 10);
  index_through(10);
  crash_in(7, 20);
  EXPECT_FALSE(is_poison(7));
  index_through(19);
  crash_in(7, 20);
  EXPECT_TRUE(is_poison(7));
  index_through(30);
  restart();
  EXPECT_TRUE(is_poison(7));
}

TEST_F(IndexingCrashes, SixCrashesSuspendAllIndexesUntilACleanStop) {
  for (const std::uint64_t value : {1U, 2U, 3U, 4U, 5U, 6U}) {
    EXPECT_FALSE(record_.indexing().suspends_all());
    crash_in(value, 10);
  }
  index_through(10);
  restart();
  EXPECT_TRUE(record_.indexing().suspends_all());
  record_.end_process();
  restart();
  EXPECT_FALSE(record_.indexing().suspends_all());
}

// Each process indexes the values in a random order until it meets one that crashes it.
TEST_F(IndexingCrashes, AnyNumberOfValuesCausesAtMostSixCrashes) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    Random random(seed);
    record_.indexing().forget_all();
    const std::uint64_t values = 1 + random.below(seed < 100 ? 5 : 1000);
    const auto next_crash = [&]() -> std::uint64_t {
      const std::uint64_t first = seed % 2 == 0 ? 0 : random.below(values);
      for (std::uint64_t i = 0; i < values && !record_.indexing().suspends_all(); ++i) {
        if (const std::uint64_t value = 1 + (first + i) % values; !is_poison(value)) return value;
      }
      return 0;
    };
    std::uint64_t crashes = 0;
    for (std::uint64_t value = next_crash(); value != 0 && crashes < 100; value = next_crash(), ++crashes) {
      crash_in(value, 10);
    }
    EXPECT_EQ(crashes, std::min<std::uint64_t>(2 * values, 6)) << "seed " << seed;
  }
}

TEST_F(IndexingCrashes, ACleanStopAllowsOneMoreTry) {
  crash_in(7, 10);
  crash_in(7, 10);
  record_.end_process();
  restart();
  EXPECT_FALSE(is_poison(7));
  crash_in(7, 10);
  EXPECT_TRUE(is_poison(7));
}

}  // namespace
}  // namespace redraft::replica
