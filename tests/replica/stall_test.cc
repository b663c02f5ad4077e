// A leader tells stalled disks from silent followers and from its own delays.

#include <gtest/gtest.h>

#include <deque>

#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

using StallTest = ReplicaTest;

TEST_F(StallTest, SilentFollowersAreNotTakenForStalledDisks) {
  Plan plan = plan_of(3);
  plan.election_timeout_ms = 5000;
  begin(plan);
  Node& leading = leader();
  std::deque<Talker> clients;
  for (Node* node : world_->node_list()) {
    if (node != &leading) node->pause(false);
  }
  // The leader steps down after five seconds at the earliest. Stalled disks would be reported after two.
  for (int i = 0; i < 40; ++i) {
    if (i == 35) world_->node(follower()).resume();
    clients.emplace_back(*world_, leading.id()).say({{"SET", "key", "value"}});
    world_->run_for(100'000);
  }
  for (Talker& client : clients) EXPECT_EQ(client.hear(1), "+OK\r\n");
}

TEST_F(StallTest, ALeaderThatIsOftenDelayedNoticesStalledDisks) {
  begin(3);
  Node& delayed = leader();
  for (Node* node : world_->node_list()) node->stall_disk(node != &delayed);
  Talker client(*world_, delayed.id());
  client.say({{"SET", "key", "value"}});
  for (int i = 0; i < 20; ++i) {
    world_->run_for(400'000);
    delayed.pause(false);
    world_->run_for(60'000);
    delayed.resume();
  }
  EXPECT_TRUE(client.heard().starts_with("-INDOUBT ")) << client.heard();
  Talker later(*world_, delayed.id());
  EXPECT_TRUE(later.ask({"SET", "key", "value"}).starts_with("-MISCONF "));
}

}  // namespace
}  // namespace redraft::sim
