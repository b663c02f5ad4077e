// leaderless-wait counts from when a command arrived, so the waits of a pipeline's commands do not add up.

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "server/replica/arrival_times.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

class LeaderlessTest : public ReplicaTest {
 protected:
  static constexpr std::uint64_t kWait_us = 1'000'000;

  // Returns a node that has known no leader for a while.
  std::uint64_t cut_off_a_follower() {
    begin(3);
    const std::uint64_t node = follower();
    isolate(node, 3);
    world_->run_for(3'000'000);
    return node;
  }
  std::uint64_t now_us() { return world_->schedule().now_us(); }
  // Returns a pipeline with 20 repetitions of every kind of command that waits for a leader.
  static std::vector<Command> mixed_pipeline() {
    std::vector<Command> commands;
    for (int i = 0; i < 20; ++i) {
      commands.insert(commands.end(), {{"SET", "k", "v"},
                                       {"GET", "k"},
                                       {"PING"},
                                       {"WATCH", "k"},
                                       {"MULTI"},
                                       {"INCR", "n"},
                                       {"EXEC"},
                                       {"EVAL", "return 1", "0"},
                                       {"BLPOP", "q", "0"}});
    }
    return commands;
  }
};

TEST_F(LeaderlessTest, APipelineIsRefusedAfterOneWait) {
  const std::uint64_t node = cut_off_a_follower();
  Talker client(*world_, node);
  const std::vector<Command> commands = mixed_pipeline();
  for (int pipeline = 0; pipeline < 2; ++pipeline) {
    const std::uint64_t sent_us = now_us();
    client.say(commands);
    EXPECT_TRUE(client.hear(commands.size()).ends_with("-CLUSTERDOWN The cluster is down\r\n"));
    EXPECT_GE(now_us() - sent_us, kWait_us);
    EXPECT_LT(now_us() - sent_us, kWait_us + 100'000);
  }
}

TEST_F(LeaderlessTest, TheRestOfALongPipelineIsRefusedAtOnceUntilThereIsALeader) {
  const std::uint64_t node = cut_off_a_follower();
  Talker client(*world_, node);
  const std::vector<Command> writes(20, {"SET", "k", std::string(800, 'v')});
  const std::vector<Command> reads(5, {"GET", "k"});
  for (int outage = 0; outage < 2; ++outage) {
    std::uint64_t sent_us = now_us();
    client.say(writes);
    static_cast<void>(client.hear(writes.size()));
    EXPECT_GE(now_us() - sent_us, kWait_us);
    for (std::uint64_t buffer = 0; buffer < 6; ++buffer) {
      world_->run_for(buffer * 150'000);  // the client is slow to print the errors
      const std::vector<Command>& commands = buffer % 2 == 0 ? reads : writes;
      sent_us = now_us();
      client.say(commands);
      EXPECT_TRUE(client.hear(commands.size()).starts_with("-CLUSTERDOWN"));
      EXPECT_LT(now_us() - sent_us, 100'000U);
    }
    world_->network().heal_all();
    EXPECT_TRUE(
        world_->run_until(10'000'000, [&] { return world_->node(node).replica().raft()->leader().value != 0; }));
    EXPECT_TRUE(client.ask({"GET", "k"}).starts_with("-MOVED"));
    isolate(node, 3);
    world_->run_for(3'000'000);
  }
}

TEST_F(LeaderlessTest, ALaterCommandGetsItsOwnFullWait) {
  const std::uint64_t node = cut_off_a_follower();
  Talker client(*world_, node);
  client.say({{"SET", "early", "v"}});
  world_->run_for(kWait_us * 9 / 10);
  client.say({{"SET", "late", "v"}});
  EXPECT_EQ(client.hear(1), "-CLUSTERDOWN The cluster is down\r\n");
  world_->network().heal_all();
  EXPECT_TRUE(client.hear(1).starts_with("-MOVED"));
}

TEST_F(LeaderlessTest, ALeaderThatLosesItsFollowersAnswersTheWholePipeline) {
  begin(3);
  Talker client(*world_, leader().id());
  isolate(leader().id(), 3);
  const std::vector<Command> commands = mixed_pipeline();
  const std::uint64_t sent_us = now_us();
  client.say(commands);
  EXPECT_TRUE(client.hear(commands.size()).starts_with("-INDOUBT"));
  EXPECT_LT(now_us() - sent_us, 3'000'000U) << "two election timeouts, then two seconds for the write in doubt";
}

TEST(ArrivalTimes, ARequestArrivesWithItsLastByte) {
  replica::ArrivalTimes arrivals;
  arrivals.received(100, 40, 1'000'000);
  arrivals.received(150, 90, 2'000'000);
  EXPECT_EQ(arrivals.of_request(100), 0U) << "it arrived while there was a leader";
  EXPECT_EQ(arrivals.of_request(150) / 100'000, 10U);
  EXPECT_EQ(arrivals.of_request(151) / 100'000, 20U);
}

TEST(ArrivalTimes, ALongPipelineIsRefusedUntilItEndsAndTheClientPauses) {
  replica::ArrivalTimes arrivals;
  arrivals.refused(100, 30, 1'000'000);
  EXPECT_FALSE(arrivals.refuses_pipeline()) << "each request of a short pipeline has its own arrival time";
  arrivals.refused(16'000, 30, 2'000'000);
  arrivals.received(16'000, 0, 2'500'000);
  EXPECT_TRUE(arrivals.refuses_pipeline());
  arrivals.refused(30, 30, 2'500'000);
  arrivals.received(32'000, 10, 60'000'000);
  EXPECT_TRUE(arrivals.refuses_pipeline()) << "a request was incomplete during the pause";
  arrivals.received(48'000, 0, 61'000'000);
  EXPECT_FALSE(arrivals.refuses_pipeline());
}

}  // namespace
}  // namespace redraft::sim
