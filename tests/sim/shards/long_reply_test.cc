#include <gtest/gtest.h>

#include <optional>

#include "tests/sim/shards/operator.h"

namespace redraft::sim::shards {
namespace {

// The coordinator repeats its Unlock while the replies, which the participant does not keep, are still on their way.
TEST(ShardLongReply, IsNotOvertakenByTheAnswerToARepeatedUnlock) {
  ShardPlan plan;
  plan.shards = plan.first_shards = 2;
  plan.nodes_per_shard = 1;
  Cluster cluster(plan);
  Load load(cluster);
  Operator admin(cluster, load);
  admin.create_cluster();
  constexpr std::size_t kValueBytes = std::size_t{3} << 20;
  ASSERT_EQ(load.insist("a", {{"SETRANGE", "a", std::to_string(kValueBytes - 1), "x"}}).size(), 1U);
  const Node* const coordinator = cluster.owner_of(store::slot_of("b"))->leader();
  const Node* const participant = cluster.owner_of(store::slot_of("a"))->leader();
  ASSERT_NE(coordinator, participant);
  cluster.network.set_own_delay_us(participant->id(), coordinator->id(), 1'000, 100'000);

  ClusterClient client(cluster, 100, 10'000'000);
  for (int round = 0; round < 5; ++round) {
    std::optional<resp::Reply> reply;
    client.send_to(*coordinator, {{"MULTI"}, {"INCR", "b"}, {"GET", "a"}, {"GET", "a"}, {"GET", "a"}, {"EXEC"}},
                   [&](const std::vector<Answer>& answers) { reply = answers.back().reply; });
    ASSERT_TRUE(cluster.run_until(20'000'000, [&] { return reply.has_value(); }));
    ASSERT_EQ(reply->elements.size(), 4U) << round << ": " << reply->text;
    EXPECT_EQ(reply->elements[3].text.size(), kValueBytes);
    client.hang_up();  // the simulated host does not resume a client after a long reply
  }
}

}  // namespace
}  // namespace redraft::sim::shards
