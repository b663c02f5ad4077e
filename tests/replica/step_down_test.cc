// A leader can learn of a later term in the middle of an event loop iteration, while a long command yields to Raft.

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <string>

#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

class StepDownTest : public ReplicaTest {
 protected:
  void transfer_to(std::uint64_t node) {
    Talker administrator(*world_, node);
    ASSERT_EQ(administrator.ask({"CLUSTER", "FAILOVER"}), "+OK\r\n");
    ASSERT_TRUE(world_->run_until(1'000'000, [&] { return world_->leader() == &world_->node(node); }));
    administrator.hang_up();
    world_->run_for(200'000);
  }

  // Pauses a leader in the middle of an iteration that applies a long write, until another node has won an election.
  // The leader has stepped down once before. Returns the replies to its clients, one of which is blocked.
  std::string replies_across_a_step_down(std::uint64_t seed) {
    Plan plan = plan_of(3);
    plan.seed = seed;
    begin(plan);
    Node& old_leader = leader();
    transfer_to(follower());
    transfer_to(old_leader.id());
    std::deque<Talker> clients;
    clients.emplace_back(*world_, old_leader.id()).say({{"BLPOP", "queue", "0"}});
    world_->run_for(2'000'000);

    Command long_write{"SADD", "set"};
    for (int i = 0; i < 3000; ++i) long_write.push_back(std::to_string(i));
    clients.emplace_back(*world_, old_leader.id()).say({long_write});
    const raft::Raft& raft = *old_leader.replica().raft();
    EXPECT_TRUE(world_->run_until(1'000'000, [&] { return raft.last_index() > raft.commit_index(); }));
    old_leader.pause(false);
    world_->run_for(20'000);  // the acknowledgements arrive, so the next iteration applies the long write

    const raft::Term term = raft.term();
    old_leader.pause(true);
    clients.emplace_back(*world_, old_leader.id()).say({{"SET", "key", "value"}});
    EXPECT_TRUE(world_->run_until(
        5'000'000, [&] { return world_->leader() != nullptr && world_->leader()->replica().raft()->term() > term; }));
    world_->run_for(100 * seed);  // the new leader's first entry is not committed yet
    old_leader.resume();

    std::string replies;
    for (Talker& client : clients) replies += client.hear(1);
    EXPECT_EQ(world_->broken(), std::nullopt);
    return replies;
  }
};

TEST_F(StepDownTest, ClientsLearnTheOutcomeIfTheNewLeaderIsReachable) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const std::string replies = replies_across_a_step_down(seed);
    EXPECT_EQ(replies.find("-INDOUBT"), std::string::npos) << "seed " << seed << ": " << replies;
    EXPECT_EQ(replies.find("-CLUSTERDOWN"), std::string::npos) << "seed " << seed << ": " << replies;
  }
}

}  // namespace
}  // namespace redraft::sim
