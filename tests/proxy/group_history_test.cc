#include "server/proxy/watch/group_history.h"

#include <gtest/gtest.h>

#include <string>

#include "base/hex.h"
#include "server/replica/cluster_id.h"
#include "server/replica/lineage.h"

namespace redraft::proxy {
namespace {

using Standing = GroupHistory::Standing;

std::string recovered_from(const std::string& source, std::uint64_t now_ms) {
  replica::ClusterId id{};
  replica::Lineage::of(source).name_successor(id, now_ms, std::nullopt);
  return to_hex(id);
}

class GroupHistoryTest : public ::testing::Test {
 protected:
  GroupHistoryTest() { history_.adopt(both_, /*is_home=*/true); }

  const std::string home_ = std::string(40, 'a');
  const std::string other_ = std::string(40, 'b');
  const GroupHistory::Identities both_{{"1:c:" + home_}, {"2:c:" + other_}};
  GroupHistory history_;
};

TEST_F(GroupHistoryTest, OnlyAGroupWithTheDataOfAKnownOneIsASuccessor) {
  const std::string foreign(40, 'c');
  EXPECT_EQ(history_.standing_of(other_), Standing::kCurrent);
  EXPECT_EQ(history_.standing_of(recovered_from(recovered_from(home_, 10), 20)), Standing::kSuccessor);
  EXPECT_EQ(history_.standing_of(foreign), Standing::kUnrelated);
  EXPECT_EQ(history_.standing_of(recovered_from(foreign, 10)), Standing::kUnrelated);
}

TEST_F(GroupHistoryTest, AGroupThatTheProxyHasNeverSeenCountsAsReplacedByALaterOne) {
  const std::string missed = recovered_from(home_, 10);
  history_.adopt({{"1:c:" + recovered_from(missed, /*now_ms=*/5)}}, /*is_home=*/true);
  EXPECT_EQ(history_.standing_of(home_), Standing::kReplaced);
  EXPECT_EQ(history_.standing_of(missed), Standing::kReplaced);
  EXPECT_EQ(history_.standing_of(recovered_from(home_, 30)), Standing::kSuccessor);
}

TEST_F(GroupHistoryTest, AnOutdatedListDoesNotBringAReplacedShardBack) {
  const std::string copy = recovered_from(other_, 10);
  history_.learn_successors({{"2:c:" + copy}});
  history_.adopt(both_, /*is_home=*/true);
  history_.learn_successors(both_);
  EXPECT_EQ(history_.up_to_date(both_).back().group(), copy);
  EXPECT_EQ(history_.successor_of(other_), copy);
}

TEST_F(GroupHistoryTest, ARemovedShardCountsAgainOnlyIfTheHomeShardListsIt) {
  history_.adopt({both_.back()}, /*is_home=*/true);
  history_.adopt(both_, /*is_home=*/false);
  EXPECT_EQ(history_.standing_of(home_), Standing::kReplaced);
  history_.adopt(both_, /*is_home=*/true);
  EXPECT_EQ(history_.standing_of(home_), Standing::kCurrent);
}

TEST_F(GroupHistoryTest, ANewShardHasTheClustersIdAndANewNumber) {
  const std::string group(40, 'c');
  EXPECT_TRUE(history_.has_joined_since({"3:c:" + group}));
  EXPECT_FALSE(history_.has_joined_since({"2:c:" + group}));
  EXPECT_FALSE(history_.has_joined_since({"3:d:" + group}));
}

TEST_F(GroupHistoryTest, AGroupThatHasChangedItsNumberCanStillBeReplaced) {
  history_.adopt({{"3:d:" + home_}}, /*is_home=*/false);
  history_.learn_successors({{"3:d:" + recovered_from(home_, 10)}});
  EXPECT_EQ(history_.standing_of(home_), Standing::kReplaced);
}

}  // namespace
}  // namespace redraft::proxy
