#include "raft/keepalive.h"

#include <gtest/gtest.h>

#include "tests/raft/bench.h"

namespace redraft::raft::testing {
namespace {

Message keepalive_for_node_1(Role sender, Term term, std::uint64_t leader) {
  return keepalive({sender, term, NodeId{leader}}, NodeId{1}).value();
}

TEST(Keepalive, OnlyALeaderAndItsFollowersExchangeThem) {
  EXPECT_TRUE(keepalive({Role::kLeader, Term{2}, NodeId{1}}, NodeId{2}));
  EXPECT_FALSE(keepalive({Role::kLeader, Term{2}, NodeId{1}}, NodeId{1}));
  EXPECT_TRUE(keepalive({Role::kFollower, Term{2}, NodeId{1}}, NodeId{1}));
  EXPECT_FALSE(keepalive({Role::kFollower, Term{2}, NodeId{1}}, NodeId{3}));
  for (const Role role : {Role::kFollower, Role::kPreCandidate, Role::kCandidate}) {
    EXPECT_FALSE(keepalive({role, Term{2}, NodeId{}}, NodeId{3}));
  }
}

TEST(Keepalive, AFollowerWaitsButGrantsNoLeaseAndConfirmsNoRound) {
  Bench bench;
  bench.config.lease_longest_us = 400000;
  bench.receive(2, append(1, 1, 1));
  for (std::uint32_t tick = 0; tick < 10 * bench.config.election_timeout_ticks; ++tick) {
    bench.tick(1);
    ASSERT_EQ(bench.raft->leader(), NodeId{2});
    bench.receive(2, keepalive_for_node_1(Role::kLeader, Term{1}, 2));
    const auto* reply = bench.said<AppendEntriesReply>(2);
    ASSERT_NE(reply, nullptr);
    EXPECT_EQ(reply->lease_sent_at_us, 0U);
    EXPECT_EQ(reply->round, 0U);
    EXPECT_FALSE(bench.out.disk.wanted());
  }
  bench.tick(2 * bench.config.election_timeout_ticks);
  EXPECT_EQ(bench.raft->role(), Role::kPreCandidate);
}

TEST(Keepalive, ALeaderKeepsItsQuorumButCommitsNothingAndServesNoRead) {
  Bench bench;
  bench.config.lease_us = bench.config.lease_longest_us = 50000;
  bench.tick(7);  // the node first waits out any lease that it may have granted before it started
  bench.lead();
  bench.persist();
  bench.acknowledge(2, 2);
  Propose write;
  write.type = EntryType::kCommand;
  bench.step(write);
  bench.persist();
  ASSERT_EQ(bench.raft->last_index(), LogIndex{3});
  for (std::uint32_t tick = 0; tick < 10 * bench.config.election_timeout_ticks; ++tick) {
    bench.tick(1);
    EXPECT_TRUE(bench.receive(2, keepalive_for_node_1(Role::kFollower, bench.raft->term(), 1)).reads.empty());
    EXPECT_TRUE(bench.step(ReadIndex{.id = ReadId{tick + 1}, .now_us = bench.now_us}).reads.empty());
    ASSERT_TRUE(bench.raft->is_leader());
  }
  EXPECT_EQ(bench.raft->commit_index(), LogIndex{2});
  bench.tick(2 * bench.config.election_timeout_ticks);
  EXPECT_FALSE(bench.raft->is_leader());
}

TEST(Keepalive, AKeepaliveOfAnEarlierTermDelaysNoElection) {
  Bench bench;
  bench.receive(3, append(2, 1, 1));
  bench.persist();
  for (std::uint32_t tick = 0; tick < 2 * bench.config.election_timeout_ticks; ++tick) {
    bench.receive(2, keepalive_for_node_1(Role::kLeader, Term{1}, 2));
    bench.tick(1);
  }
  EXPECT_EQ(bench.raft->role(), Role::kPreCandidate);
}

}  // namespace
}  // namespace redraft::raft::testing
