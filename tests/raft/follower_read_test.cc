// A leader answers a follower's ReadIndex request without a round if the two are a quorum.
#include "tests/raft/bench.h"

namespace redraft::raft::testing {
namespace {

// Node 1 leads term 2, and the nodes up to `majority` have committed its first entry.
void lead_and_commit(Bench& bench, std::uint64_t majority = 2) {
  bench.lead(majority);
  bench.persist();
  for (std::uint64_t id = 2; id <= majority; ++id) bench.acknowledge(id, 2);
  ASSERT_TRUE(bench.raft->has_committed_in_term());
}

bool answers_at_once(Bench& bench, std::uint64_t asker, bool confirms_leader = true, std::uint64_t incarnation = 0) {
  bench.receive(asker, ReadIndexRequest{Term{2}, ReadId{7}, confirms_leader}, incarnation);
  const auto* reply = bench.said<ReadIndexReply>(asker);
  return reply != nullptr && reply->ok;
}

bool answers_after_round(Bench& bench, std::uint64_t asker, std::initializer_list<std::uint64_t> voters) {
  for (const std::uint64_t id : voters) bench.receive(id, RoundReply{Term{2}, bench.raft->round(), 0});
  const auto* reply = bench.said<ReadIndexReply>(asker);
  return reply != nullptr && reply->ok;
}

TEST(FollowerRead, TwoOfThreeVotersNeedNoRound) {
  Bench bench;
  lead_and_commit(bench);
  const std::uint64_t round = bench.raft->round();
  ASSERT_TRUE(answers_at_once(bench, 2));
  EXPECT_EQ(bench.out.messages.size(), 1U);
  EXPECT_EQ(bench.said<ReadIndexReply>(2)->id, ReadId{7});
  EXPECT_EQ(bench.said<ReadIndexReply>(2)->index, LogIndex{2});
  EXPECT_EQ(bench.raft->round(), round);
}

TEST(FollowerRead, ARequestConfirmsNoOtherRead) {
  Bench bench;
  lead_and_commit(bench);
  bench.step(ReadIndex{ReadId{1}});
  EXPECT_TRUE(answers_at_once(bench, 2));
  EXPECT_TRUE(bench.out.reads.empty()) << "the request may have been sent before the leader's own read arrived";
}

TEST(FollowerRead, TwoOfFourOrFiveVotersNeedARound) {
  for (const std::uint64_t voters : {4, 5}) {
    Bench bench(Cluster::voters(voters));
    lead_and_commit(bench, 3);
    EXPECT_FALSE(answers_at_once(bench, 2));
    EXPECT_TRUE(answers_after_round(bench, 2, {2, 3}));
  }
}

TEST(FollowerRead, ALearnerOrAnUnknownNodeNeedsARound) {
  std::vector<Member> members = Cluster::voters(4);
  members[3].voter = false;
  members[3].learner = true;
  for (const std::uint64_t asker : {4, 9}) {
    Bench bench(members);
    lead_and_commit(bench);
    EXPECT_FALSE(answers_at_once(bench, asker));
    EXPECT_TRUE(answers_after_round(bench, asker, {2}));
  }
}

TEST(FollowerRead, AJointConfigurationNeedsAQuorumOfBothHalves) {
  std::vector<Member> members = Cluster::voters(4);
  members[3].voter = false;
  members[3].learner = true;
  Bench bench(members);
  lead_and_commit(bench);
  // From the voters 1, 2 and 3 to 1, 2 and 4.
  bench.step(ChangeMembers{{{MemberChangeKind::kDemote, members[2]}, {MemberChangeKind::kPromote, members[3]}}});
  ASSERT_TRUE(bench.raft->configuration().is_joint());
  EXPECT_FALSE(answers_at_once(bench, 3));
  EXPECT_FALSE(answers_at_once(bench, 4));
  EXPECT_TRUE(answers_at_once(bench, 2));
}

TEST(FollowerRead, ALeaderThatIsNoVoterDoesNotCountItself) {
  Bench bench;
  lead_and_commit(bench);
  bench.step(ChangeMembers{{{MemberChangeKind::kDemote, Cluster::voters(1)[0]}}});
  ASSERT_FALSE(bench.raft->configuration().is_voter(NodeId{1}));
  EXPECT_FALSE(answers_at_once(bench, 2));
}

TEST(FollowerRead, AnotherIncarnationNeedsARound) {
  Bench bench;
  lead_and_commit(bench);
  EXPECT_FALSE(answers_at_once(bench, 3, true, 999));
}

TEST(FollowerRead, ARequestThatDoesNotConfirmTheLeaderNeedsARound) {
  Bench bench;
  lead_and_commit(bench);
  EXPECT_FALSE(answers_at_once(bench, 3, false));
  EXPECT_TRUE(answers_after_round(bench, 3, {2}));
}

TEST(FollowerRead, AnAskerThatReportedARepairNeedsARound) {
  Bench bench;
  lead_and_commit(bench);
  AppendEntriesReply reply;
  reply.term = Term{2};
  reply.vouches = false;
  bench.receive(3, reply);
  EXPECT_FALSE(answers_at_once(bench, 3));
}

TEST(FollowerRead, ALeaderFirstCommitsInItsTerm) {
  Bench bench;
  bench.lead();
  EXPECT_FALSE(answers_at_once(bench, 2));
}

TEST(FollowerRead, ARequestOfAnotherTermIsRefused) {
  for (const Term term : {Term{1}, Term{3}}) {
    Bench bench;
    lead_and_commit(bench);
    bench.receive(2, ReadIndexRequest{term, ReadId{7}, true});
    ASSERT_NE(bench.said<ReadIndexReply>(2), nullptr);
    EXPECT_FALSE(bench.said<ReadIndexReply>(2)->ok);
  }
}

TEST(FollowerRead, TheAskerConfirmsOnlyWithADurableTermAndOutsideARepair) {
  for (const bool may_vote : {false, true}) {
    for (const bool durable : {false, true}) {
      Bench bench;
      bench.restored.may_vote = may_vote;
      bench.receive(2, append(2, 1, 1));
      if (durable) bench.persist();
      bench.step(ReadIndex{ReadId{1}});
      ASSERT_NE(bench.said<ReadIndexRequest>(2), nullptr);
      EXPECT_EQ(bench.said<ReadIndexRequest>(2)->confirms_leader, may_vote && durable);
    }
  }
}

bool confirms_mark(Bench& bench, std::uint64_t follower, Term term = Term{2}, std::uint64_t incarnation = 0) {
  bench.receive(follower, ReadIndexRequest{term, ReadId{}, true, 99}, incarnation);
  return !bench.out.confirmed_marks.empty();
}

TEST(ReadMark, TwoOfThreeVotersConfirmOnlyTheMark) {
  Bench bench;
  lead_and_commit(bench);
  bench.step(ReadIndex{ReadId{1}});
  ASSERT_TRUE(confirms_mark(bench, 2));
  EXPECT_EQ(bench.out.confirmed_marks[0].mark, 99U);
  EXPECT_EQ(bench.out.confirmed_marks[0].index, LogIndex{2});
  EXPECT_TRUE(bench.out.reads.empty());
  EXPECT_TRUE(bench.out.messages.empty());
}

TEST(ReadMark, TwoOfFiveVotersConfirmNothingAndBeginNoRound) {
  Bench bench(Cluster::voters(5));
  lead_and_commit(bench, 3);
  EXPECT_FALSE(confirms_mark(bench, 2));
  EXPECT_TRUE(bench.out.messages.empty());
}

TEST(ReadMark, AnotherTermOrIncarnationConfirmsNothing) {
  Bench bench;
  lead_and_commit(bench);
  EXPECT_FALSE(confirms_mark(bench, 3, Term{2}, 999));
  EXPECT_FALSE(confirms_mark(bench, 2, Term{1}));
  EXPECT_FALSE(confirms_mark(bench, 2, Term{3}));
  EXPECT_FALSE(confirms_mark(bench, 2, Term{3})) << "the node no longer leads";
}

TEST(ReadMark, ALeaderFirstCommitsInItsTerm) {
  Bench bench;
  bench.lead();
  EXPECT_FALSE(confirms_mark(bench, 2));
}

TEST(ReadMark, AFollowerPassesItOnOnlyWithADurableTermAndOutsideARepair) {
  for (const bool may_vote : {false, true}) {
    for (const bool durable : {false, true}) {
      Bench bench;
      bench.restored.may_vote = may_vote;
      bench.receive(2, append(2, 1, 1));
      if (durable) bench.persist();
      bench.step(ConfirmMark{99});
      ASSERT_EQ(bench.out.messages.size(), may_vote && durable ? 1U : 0U);
      if (bench.out.messages.empty()) continue;
      EXPECT_EQ(bench.said<ReadIndexRequest>(2)->term, Term{2});
      EXPECT_EQ(bench.said<ReadIndexRequest>(2)->mark, 99U);
    }
  }
}

TEST(ReadMark, ALeaderAndANodeWithoutOnePassNothingOn) {
  Bench bench;
  bench.step(ConfirmMark{99});
  EXPECT_TRUE(bench.out.messages.empty());
  lead_and_commit(bench);
  bench.step(ConfirmMark{99});
  EXPECT_TRUE(bench.out.messages.empty() && bench.out.confirmed_marks.empty());
}

TEST(ReadMark, TheReplyOfAnEarlierReleaseAnswersNoReadOfTheFollower) {
  Bench bench;
  bench.receive(2, append(2, 1, 1));
  bench.persist();
  bench.step(ConfirmMark{99});
  const ReadId id = bench.said<ReadIndexRequest>(2)->id;
  bench.step(ReadIndex{ReadId{1}});
  bench.receive(2, ReadIndexReply{Term{2}, id, true, LogIndex{1}});
  EXPECT_TRUE(bench.out.reads.empty() && bench.out.lost_reads.empty());
}

TEST(FollowerRead, HeldBackEntriesArriveBeforeTheReply) {
  Cluster::Options options;
  options.members = Cluster::voters(3);
  options.config.held_back_bytes_max = 1000;
  Cluster cluster(options);
  cluster.elect(1);
  cluster.tick(1, options.config.heartbeat_ticks);
  cluster.settle();
  const LogIndex written = cluster.propose(1, "a").index;
  cluster.settle();
  ASSERT_LT(cluster.raft(3).last_index(), written);

  cluster.read(3, 1);
  cluster.deliver(0);
  ASSERT_EQ(cluster.network().size(), 2U);
  cluster.deliver(0);
  EXPECT_EQ(cluster.node(3).applied, written);
  cluster.deliver(0);
  ASSERT_EQ(cluster.read_results.size(), 1U);
  EXPECT_EQ(cluster.read_results[0].index, written);
}

}  // namespace
}  // namespace redraft::raft::testing
