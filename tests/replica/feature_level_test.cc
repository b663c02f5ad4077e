// Tests the feature level at which a leader writes: never below the floor, and never below an earlier entry.

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>

#include "server/replica/group/cluster_level.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

using commands::kFloorLevel;
using commands::kNewestLevel;

TEST(ClusterLevel, StartsAtTheFloorAndNeverFalls) {
  replica::ClusterLevel level;
  level.note(commands::kFirstLevel);
  EXPECT_EQ(level.next(0, 0), kFloorLevel) << "with a member that was not heard";
  EXPECT_EQ(level.next(kNewestLevel, commands::kFirstLevel), kFloorLevel);
  EXPECT_EQ(level.next(kNewestLevel, 0), kNewestLevel);
  level.note(kNewestLevel);
  level.note(kFloorLevel);
  EXPECT_EQ(level.next(kFloorLevel, kFloorLevel), kNewestLevel);
}

class FeatureLevel : public ReplicaTest {
 protected:
  std::uint8_t level_after_a_write() {
    await_leader();
    EXPECT_EQ(writers_.emplace_back(*world_, leader().id()).ask({"SET", "k", "v"}), "+OK\r\n");
    return leader().replica().store()->feature_level();
  }
  void hold_at(std::uint32_t level) {
    for (std::uint64_t id = 1; id <= 3; ++id) world_->node(id).settings().values().feature_level_max = level;
  }

 private:
  std::deque<Talker> writers_;  // a node that is killed tells its clients
};

TEST_F(FeatureLevel, IsHeldAtTheFloorUntilTheOperatorLetsItRise) {
  Plan plan = plan_of(3);
  plan.feature_level_max = commands::kFirstLevel;
  begin(plan);
  EXPECT_EQ(level_after_a_write(), kFloorLevel);
  hold_at(0);
  EXPECT_EQ(level_after_a_write(), kNewestLevel);
  hold_at(kFloorLevel);
  EXPECT_EQ(level_after_a_write(), kNewestLevel);
}

// The next leader has applied nothing when it writes its first entry, and has not heard of the third member.
TEST_F(FeatureLevel, StaysWhenAllNodesStopAndOneStaysDown) {
  begin(3);
  ASSERT_EQ(level_after_a_write(), kNewestLevel);
  const std::uint64_t absent = follower();
  for (std::uint64_t id = 1; id <= 3; ++id) world_->node(id).kill();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (id != absent) world_->node(id).start();
  }
  EXPECT_EQ(level_after_a_write(), kNewestLevel);
}

}  // namespace
}  // namespace redraft::sim
