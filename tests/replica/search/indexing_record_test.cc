#include <gtest/gtest.h>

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

TEST_F(IndexingCrashes, TheNewestValuesAreCountedSeparately) {
  for (std::uint64_t value = 1; value <= 100; ++value) crash_in(value, 10);
  for (const std::uint64_t value : {99U, 80U, 1U}) crash_in(value, 10);
  for (std::uint64_t value = 1; value <= 100; ++value) EXPECT_EQ(is_poison(value), value == 80 || value == 99) << value;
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
