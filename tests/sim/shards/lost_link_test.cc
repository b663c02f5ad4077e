#include <gtest/gtest.h>

#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kTick_us = proxy::Proxy::kTick_ms * 1000;

// One node, and a client of a standalone proxy that has counted to 1.
class LostLinkTest : public ::testing::Test {
 protected:
  static ShardPlan one_node() {
    ShardPlan plan;
    plan.shards = plan.first_shards = 1;
    plan.nodes_per_shard = 1;
    return plan;
  }

  ProxyPort& start_cluster_and_proxy() {
    operator_.create_cluster();
    return cluster_.start_standalone_proxy(cluster_.nodes());
  }

  void SetUp() override { ASSERT_EQ(await_reply(5 * kOneSecond_us), "1"); }

  std::string await_reply(std::uint64_t limit_us) {
    const std::size_t before = client_.received().size();
    const bool has_come = cluster_.run_until(limit_us, [&] { return client_.received().size() > before; });
    return has_come ? client_.received().back().text : "no reply";
  }

  Cluster cluster_{one_node()};
  Load load_{cluster_};
  Operator operator_{cluster_, load_};
  ProxyPort& proxy_ = start_cluster_and_proxy();
  const std::uint64_t first_tick_us_ = cluster_.now_us();
  Subscriber client_{proxy_, {{"INCR", "n"}}};
};

// A proxy that its machine pauses again and again may not run until its next tick.
TEST_F(LostLinkTest, IsOpenedAgainBeforeTheProxysNextTick) {
  for (int count = 2; count < 6; ++count) {
    cluster_.run_for(5 * kTick_us - (cluster_.now_us() - first_tick_us_) % kTick_us + 1000);  // just after a tick
    client_.send({"INCR", "n"});
    proxy_.sockets().reset(0);
    ASSERT_EQ(await_reply(kTick_us / 2), std::to_string(count));
  }
}

TEST_F(LostLinkTest, ARequestRightAfterALongOutageRuns) {
  Node& node = *cluster_.nodes().front();
  for (std::uint64_t count = 2; count < 12; ++count) {
    node.kill();
    cluster_.run_for(6 * kOneSecond_us + count * kTick_us / 3);
    client_.send({"INCR", "n"});
    ASSERT_TRUE(await_reply(kOneSecond_us).starts_with("CLUSTERDOWN"));
    cluster_.run_for(count * kTick_us / 3);
    node.start();
    ASSERT_TRUE(cluster_.run_until(5 * kOneSecond_us, [&] { return cluster_.shards().front()->leader() != nullptr; }));
    client_.send({"INCR", "n"});
    ASSERT_EQ(await_reply(kOneSecond_us), std::to_string(count));
  }
}

}  // namespace
}  // namespace redraft::sim::shards
