// Members that start on a copy of an earlier disk. `Cluster` checks Raft's safety properties at every step.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "raft/messages.pb.h"
#include "raft/wire.h"
#include "tests/raft/cluster.h"

namespace redraft::raft::testing {
namespace {

Cluster::Options with_voters(std::uint64_t count, std::uint64_t seed = 1) {
  Cluster::Options options;
  options.members = Cluster::voters(count);
  options.seed = seed;
  return options;
}

void commit_command(Cluster& cluster, std::uint64_t leader, const std::string& command) {
  const LogIndex index = cluster.propose(leader, command).index;
  ASSERT_TRUE(cluster.run_until([&] { return cluster.raft(leader).commit_index() >= index; }));
}

bool all_vote_and_have(Cluster& cluster, const std::string& command) {
  return std::ranges::all_of(cluster.nodes(), [&](const auto& one) {
    return one.second.raft->may_vote() && std::ranges::contains(one.second.state, command);
  });
}

TEST(Copies, ACopyAndALaggingNodeWaitForTheLeader) {
  Cluster cluster(with_voters(3));
  cluster.elect(1);
  const Disk copy = cluster.node(2).disk;
  cluster.isolate(3);
  commit_command(cluster, 1, "acknowledged");
  cluster.crash(1);
  cluster.put_back(2, copy);
  cluster.heal();
  EXPECT_FALSE(cluster.run_until([&] { return cluster.leader() != 0; }, 300));
  cluster.restart(1);
  EXPECT_TRUE(cluster.run_until([&] { return all_vote_and_have(cluster, "acknowledged"); }));
}

TEST(Copies, ADeposedLeaderDoesNotRepairACopy) {
  Cluster cluster(with_voters(3));
  cluster.elect(1);
  const Disk copy = cluster.node(2).disk;
  cluster.isolate(1);
  // Node 1 is paused, so it does not notice that it has lost its quorum.
  for (int i = 0; i < 500 && !cluster.raft(3).has_committed_in_term(); ++i) {
    if (cluster.raft(2).is_leader()) cluster.step(2, TransferLeadership{NodeId{3}});
    cluster.tick(2);
    cluster.tick(3);
    cluster.settle();
  }
  const LogIndex acknowledged = cluster.propose(3, "acknowledged").index;
  cluster.settle();
  ASSERT_GE(cluster.raft(3).commit_index(), acknowledged);
  cluster.crash(3);
  cluster.put_back(2, copy);
  cluster.heal();
  ASSERT_TRUE(cluster.raft(1).is_leader());
  const LogIndex refused = cluster.propose(1, "of the deposed leader").index;
  EXPECT_FALSE(
      cluster.run_until([&] { return cluster.raft(2).may_vote() || cluster.raft(1).commit_index() >= refused; }, 300));
  EXPECT_EQ(cluster.leader(), 0U);
  cluster.restart(3);
  EXPECT_TRUE(cluster.run_until([&] { return all_vote_and_have(cluster, "acknowledged"); }));
}

TEST(Copies, ALeaderRepairsAllItsFollowersAtOnce) {
  for (const std::uint64_t count : {2U, 3U, 5U}) {
    Cluster cluster(with_voters(count));
    cluster.elect(1);
    std::map<std::uint64_t, Disk> copies;
    for (std::uint64_t id = 2; id <= count; ++id) copies[id] = cluster.node(id).disk;
    commit_command(cluster, 1, "acknowledged");
    const Term term = cluster.raft(1).term();
    for (const auto& [id, copy] : copies) cluster.put_back(id, copy);
    EXPECT_TRUE(cluster.run_until([&] { return all_vote_and_have(cluster, "acknowledged"); }));
    EXPECT_EQ(cluster.raft(1).term(), term);
  }
}

// Any number of nodes get copies of any age, but one node keeps the newest write. While that node is down, the
// harness would notice a leader that lacks the write.
TEST(Copies, TheMostAdvancedLogWinsOnceAllVotersAreUp) {
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const std::uint64_t count = 1 + random.next() % 5;
    const auto any_node = [&] { return 1 + random.next() % count; };
    Cluster cluster(with_voters(count, seed));
    std::map<std::uint64_t, std::vector<Disk>> copies;
    const auto has_leader = [&] {
      return cluster.leader() != 0 && cluster.raft(cluster.leader()).has_committed_in_term();
    };
    for (int round = 0; round < 4; ++round) {
      for (const auto& [id, node] : cluster.nodes()) copies[id].push_back(node.disk);
      const std::uint64_t restarted = any_node();
      cluster.crash(restarted);
      cluster.restart(restarted);
      ASSERT_TRUE(cluster.run_until(has_leader));
      commit_command(cluster, cluster.leader(), "round " + std::to_string(round));
    }
    cluster.settle();
    const std::uint64_t newest = cluster.leader();
    for (std::uint64_t id = 1; id <= count; ++id) cluster.crash(id);
    for (std::uint64_t id = 1; id <= count; ++id) {
      if (id == newest) continue;
      if (random.next() % 4 == 0) {
        cluster.restart(id);
      } else {
        cluster.put_back(id, copies[id][random.next() % copies[id].size()]);
      }
    }
    static_cast<void>(cluster.run_until([] { return false; }, 60));
    if (random.next() % 2 == 0) {
      cluster.restart(newest);
    } else {
      cluster.put_back(newest, cluster.node(newest).disk);
    }
    for (int crashes = 0; crashes < 2; ++crashes) {
      static_cast<void>(cluster.run_until([] { return false; }, static_cast<int>(random.next() % 25)));
      const std::uint64_t restarted = any_node();
      cluster.crash(restarted);
      cluster.restart(restarted);
    }
    ASSERT_TRUE(cluster.run_until([&] { return all_vote_and_have(cluster, "round 3"); }));
  }
}

TEST(Copies, TheVoteOfACopyIsARefusalForEarlierReleases) {
  const Envelope vote{NodeId{1}, NodeId{2}, {}, {}, RequestVoteReply{Term{3}, false, true, true}};
  WireFrame frame;
  encode(vote, frame);
  const std::string& header = frame.header;
  wire::Envelope proto;
  ASSERT_TRUE(proto.ParseFromString(header));
  EXPECT_FALSE(proto.request_vote_reply().granted());
  const auto reply = std::get<RequestVoteReply>(decode(header, {}).value().message);
  EXPECT_TRUE(reply.granted && reply.is_copy);
}

}  // namespace
}  // namespace redraft::raft::testing
