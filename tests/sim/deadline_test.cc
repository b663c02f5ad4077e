// Scenarios with the production Replica that check TTLs against true time. Wrong clocks and pauses must not distort
// them.

#include "tests/replica/story.h"
#include "tests/sim/runner.h"

namespace redraft::sim {
namespace {

constexpr std::uint64_t kSecond_us = 1'000'000;

class DeadlineTest : public ReplicaTest {
 protected:
  void hand_over_to(std::uint64_t node) {
    Talker client(*world_, node);
    EXPECT_EQ(client.ask({"CLUSTER", "FAILOVER"}), "+OK\r\n");
    ASSERT_TRUE(world_->run_until(5 * kSecond_us, [&] { return world_->node(node).leads(); }));
    await_leader();
  }
  std::string ask(const Command& command) { return Talker(*world_, leader().id()).ask(command); }
  // Returns how long the key still lives, to within a tenth of a second. Waits for at most `bound_us`.
  std::uint64_t life_of(const std::string& key, std::uint64_t bound_us) {
    const std::uint64_t begin = world_->schedule().now_us();
    while (world_->schedule().now_us() < begin + bound_us && ask({"EXISTS", key}) == ":1\r\n") world_->run_for(100'000);
    return world_->schedule().now_us() - begin;
  }
};

TEST_F(DeadlineTest, PausingAFollowerDoesNotShortenATtl) {
  begin(3);
  const std::uint64_t stopped = follower();
  for (int i = 0; i < 3; ++i) {  // several pauses must not add up either
    world_->node(stopped).pause();
    world_->run_for(10 * kSecond_us);
    world_->node(stopped).resume();
    world_->run_for(kSecond_us);
  }
  EXPECT_EQ(ask({"SET", "k", "v", "EX", "28"}), "+OK\r\n");
  hand_over_to(stopped);
  const std::uint64_t life_us = life_of("k", 40 * kSecond_us);
  EXPECT_GT(life_us, 27 * kSecond_us - 500'000);
  EXPECT_LT(life_us, 29 * kSecond_us);
}

// The process is paused in the event loop iteration that reads the request, and answers it after resuming.
TEST_F(DeadlineTest, APauseInMidTurnDoesNotShortenATtl) {
  begin(1);
  Node& node = leader();
  Talker client(*world_, node.id());
  EXPECT_EQ(client.ask({"PING"}), "+PONG\r\n");
  node.pause(true);
  world_->run_for(29 * kSecond_us);
  client.say({{"SET", "k", "v", "EX", "10"}});
  world_->run_for(kSecond_us);
  node.resume();
  EXPECT_EQ(client.hear(1), "+OK\r\n");
  EXPECT_GT(life_of("k", 20 * kSecond_us), 9 * kSecond_us - 500'000);
}

// Tests the checker itself: it must catch a host that delivers frames before it updates the time.
TEST(Deadlines, TheCheckerFindsFramesDeliveredBeforeTheTimeIsUpdated) {
  RunOptions options;
  options.first = 70;
  options.seeds = 400;  // about one seed in 40 finds it
  options.jobs = 2;
  options.bug = Bug::kFramesBeforeTime;
  options.stop_at_failure = true;
  const RunSummary summary = run_seeds(options);
  ASSERT_FALSE(summary.failures.empty());
  std::printf("found after %llu seeds: %s\n", static_cast<unsigned long long>(summary.seeds),
              summary.failures.front().what.c_str());
}

}  // namespace
}  // namespace redraft::sim
