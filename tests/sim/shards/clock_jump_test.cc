#include <gtest/gtest.h>

#include <optional>

#include "tests/sim/shards/operator.h"

namespace redraft::sim::shards {
namespace {

constexpr std::int64_t kHour_ms = 3'600'000;
constexpr std::int64_t kTtl_ms = 100'000;

class ShardClockJump : public ::testing::TestWithParam<std::int64_t> {
 protected:
  static ShardPlan two_shards() {
    ShardPlan plan;
    plan.shards = plan.first_shards = 2;
    plan.nodes_per_shard = 1;
    return plan;
  }

  // Sends the command to the shard of `key`.
  resp::Reply ask(const std::string& key, Command command) {
    std::optional<resp::Reply> reply;
    client_.send_to(*cluster_.owner_of(store::slot_of(key))->leader(), {std::move(command)},
                    [&](const std::vector<Answer>& answers) { reply = answers[0].reply; });
    EXPECT_TRUE(cluster_.run_until(10'000'000, [&] { return reply.has_value(); }));
    return reply.value_or(resp::Reply());
  }

  // Either shard may coordinate, so the value travels as a borrowed key or as the result of the command.
  void copy_keeps_ttl(const std::string& from, const std::string& to, const std::string& coordinator) {
    ask(from, {"SET", from, "value", "PX", std::to_string(kTtl_ms)});
    ASSERT_EQ(ask(coordinator, {"EVAL", "return redis.call('COPY', ARGV[1], ARGV[2], 'REPLACE')", "2", coordinator,
                                coordinator == from ? to : from, from, to})
                  .integer,
              1);
    ASSERT_NEAR(static_cast<double>(ask(to, {"PTTL", to}).integer), kTtl_ms, 100);
  }

  Cluster cluster_{two_shards()};
  Load load_{cluster_};
  Operator operator_{cluster_, load_};
  ClusterClient client_{cluster_, 100, 5'000'000};
};

// A shard adopts the jump of its wall clocks after a few seconds, without a new term.
TEST_P(ShardClockJump, ACopyKeepsItsTtl) {
  operator_.create_cluster();
  cluster_.run_for(500'000);
  ASSERT_NE(cluster_.owner_of(store::slot_of("a")), cluster_.owner_of(store::slot_of("b")));
  cluster_.nodes().front()->jump_wall_clock(GetParam());
  for (int round = 0; round < 70; ++round) {
    for (const std::string coordinator : {"a", "b"}) {
      ASSERT_NO_FATAL_FAILURE(copy_keeps_ttl("a", "b", coordinator)) << round;
      ASSERT_NO_FATAL_FAILURE(copy_keeps_ttl("b", "a", coordinator)) << round;
    }
    cluster_.run_for(100'000);
  }
  EXPECT_GT(std::abs(cluster_.nodes().front()->replica().store()->wall_offset_ms()), kHour_ms / 2);
}

INSTANTIATE_TEST_SUITE_P(BothWays, ShardClockJump, ::testing::Values(kHour_ms, -kHour_ms));

}  // namespace
}  // namespace redraft::sim::shards
