#include <gtest/gtest.h>

#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// A proxy that its machine pauses again and again may not run until its next tick.
TEST(LostLink, IsOpenedAgainBeforeTheProxysNextTick) {
  constexpr std::uint64_t kTick_us = proxy::Proxy::kTick_ms * 1000;
  ShardPlan plan;
  plan.shards = plan.first_shards = 1;
  plan.nodes_per_shard = 1;
  Cluster cluster(plan);
  Load load(cluster);
  Operator(cluster, load).create_cluster();
  ProxyPort& proxy = cluster.start_standalone_proxy(cluster.nodes());
  const std::uint64_t first_tick_us = cluster.now_us();
  Subscriber client(proxy, {{"INCR", "n"}});
  ASSERT_TRUE(cluster.run_until(5 * kOneSecond_us, [&] { return !client.received().empty(); }));

  for (std::size_t count = 2; count < 6; ++count) {
    cluster.run_for(5 * kTick_us - (cluster.now_us() - first_tick_us) % kTick_us + 1000);  // just after a tick
    client.send({"INCR", "n"});
    proxy.sockets().reset(0);
    ASSERT_TRUE(cluster.run_until(kTick_us / 2, [&] { return client.received().size() == count; })) << count;
    EXPECT_EQ(client.received().back().text, std::to_string(count));
  }
}

}  // namespace
}  // namespace redraft::sim::shards
