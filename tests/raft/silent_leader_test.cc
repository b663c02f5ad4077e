// The leader stops without closing its connections, so its followers notice only by their election timeouts.
#include <algorithm>
#include <map>

#include "tests/raft/bench.h"

namespace redraft::raft::testing {
namespace {

// The server's defaults, with ticks of 10 ms.
Config default_timing() {
  Config config;
  config.election_timeout_ticks = 100;
  config.heartbeat_ticks = 10;
  config.early_election_ticks = 10;
  config.disk_stall_ticks_max = 400;
  config.held_back_bytes_max = 1000;
  config.held_back_spreads_max = 4;
  return config;
}

// A cluster in steps of 1 ms, led by node 1. Links keep their order, a disk write takes 4 ms on average, and the nodes'
// ticks are not aligned.
class TimedCluster {
 public:
  TimedCluster(std::uint64_t voters, std::uint64_t delay_max_ms, std::uint64_t seed)
      : cluster_({.members = Cluster::voters(voters), .seed = seed, .config = default_timing()}),
        random_(seed),
        delay_max_ms_(delay_max_ms) {
    cluster_.elect(1);
    for (std::uint64_t id = 1; id <= voters; ++id) tick_at_ms_.push_back(random_.below(10));
  }

  // Writes leave the followers with different logs. Reads reach only the followers that a quorum needs, so the others
  // have last heard the leader up to a heartbeat interval earlier.
  void serve_clients() {
    const bool writes = random_.below(2) == 0;
    for (std::uint64_t left_ms = 120 + random_.below(100); left_ms > 0; --left_ms) {
      if (writes && left_ms < 40 && left_ms % 4 == 0) cluster_.propose(1, "write");
      if (!writes && left_ms < 100 && left_ms % 8 == 0) cluster_.read(1, left_ms);
      if (left_ms < 40 && left_ms % (4 * delay_max_ms_ + 4) == 0) cluster_.step(1, Spread{});
      advance();
    }
  }

  struct Failover {
    std::uint64_t ms;  // until a new leader has committed an entry
    std::uint64_t terms;
  };
  // From now on a sync takes 300 to 500 ms, and a vote takes three.
  void slow_down_disks(bool with_write) {
    has_slow_disks_ = true;
    if (!with_write) return;
    cluster_.propose(1, "slow");
    for (std::uint64_t left_ms = 1100 + random_.below(500); left_ms > 0; --left_ms) {
      if (left_ms == 400) cluster_.propose(1, "in flight");
      advance();
    }
  }
  Failover silence_leader(bool refuses_connections = false) {
    const Term term = cluster_.raft(1).term();
    cluster_.crash(1);
    for (std::uint64_t id = 2; refuses_connections && id <= tick_at_ms_.size(); ++id) {
      cluster_.step(id, LinkRefused{NodeId{1}});
    }
    for (std::uint64_t ms = 0; ms < 20'000; ++ms, advance()) {
      const std::uint64_t leader = cluster_.leader();
      if (leader != 0 && cluster_.raft(leader).has_committed_in_term()) {
        return {ms, cluster_.raft(leader).term().value - term.value};
      }
    }
    fail("a leader is elected within 20 election timeouts");
  }

 private:
  void advance() {
    ++now_ms_;
    cluster_.now_us += 1000;
    for (auto& [id, node] : cluster_.nodes()) {
      if (node.raft == nullptr) continue;
      if (now_ms_ % 10 == tick_at_ms_[id - 1]) cluster_.tick(id);
      if (has_slow_disks_) {
        write_slowly(id, node);
      } else if (!node.pending.empty() && random_.below(4) == 0) {
        cluster_.persist(id, node.pending.size());
      }
    }
    while (!in_flight_.empty() && in_flight_.begin()->first <= now_ms_) {
      cluster_.network().push_front(std::move(in_flight_.extract(in_flight_.begin()).mapped()));
      cluster_.deliver(0);
    }
    for (; !cluster_.network().empty(); cluster_.network().pop_front()) {
      Envelope& envelope = cluster_.network().front();
      std::uint64_t& arrival_ms = last_arrival_ms_[{envelope.from, envelope.to}];
      arrival_ms = std::max(arrival_ms, now_ms_ + delay_max_ms_ - random_.below(delay_max_ms_ / 2 + 1));
      in_flight_.emplace(arrival_ms, std::move(envelope));
    }
  }

  // A write takes all the requests that are waiting when it begins.
  void write_slowly(std::uint64_t id, const Node& node) {
    auto& [done_ms, requests] = writes_[id];
    if (requests > 0 && now_ms_ >= done_ms) cluster_.persist(id, std::exchange(requests, 0));
    if (requests > 0 || node.pending.empty()) return;
    requests = node.pending.size();
    const bool votes = std::ranges::any_of(node.pending, [](auto& one) { return one.request.hard_state.has_value(); });
    const bool writes = std::ranges::any_of(node.pending, [](auto& one) { return one.request.ticket.value != 0; });
    done_ms = now_ms_;
    for (int syncs = votes ? 3 : writes ? 1 : 0; syncs > 0; --syncs) done_ms += 300 + random_.below(201);
  }

  Cluster cluster_;
  Random random_;
  std::uint64_t delay_max_ms_;
  bool has_slow_disks_ = false;
  std::map<std::uint64_t, std::pair<std::uint64_t, std::size_t>> writes_;  // by node: the end, and how many requests
  std::uint64_t now_ms_ = 0;
  std::vector<std::uint64_t> tick_at_ms_;
  std::multimap<std::uint64_t, Envelope> in_flight_;  // by arrival time
  std::map<std::pair<NodeId, NodeId>, std::uint64_t> last_arrival_ms_;
};

TEST(SilentLeader, FailoverTakesLittleMoreThanOneTimeoutAndOneTerm) {
  constexpr std::uint64_t kRounds = 200;
  for (const std::uint64_t voters : {3, 5}) {
    for (const std::uint64_t delay_max_ms : {1, 10}) {
      std::vector<std::uint64_t> outages_ms;
      std::uint64_t terms = 0;
      for (std::uint64_t seed = 1; seed <= kRounds; ++seed) {
        TimedCluster cluster(voters, delay_max_ms, seed);
        cluster.serve_clients();
        const TimedCluster::Failover failover = cluster.silence_leader();
        outages_ms.push_back(failover.ms);
        terms += failover.terms;
      }
      std::ranges::sort(outages_ms);
      SCOPED_TRACE(std::to_string(voters) + " voters, delays up to " + std::to_string(delay_max_ms) + " ms");
      EXPECT_LE(outages_ms[kRounds * 3 / 4], 1250U);
      EXPECT_LE(terms, kRounds + 1) << "about one failover in a thousand has a split vote";
    }
  }
}

TEST(SilentLeader, FailoverWithSlowDisksTakesOneTerm) {
  constexpr std::uint64_t kRounds = 60;
  for (const std::uint64_t voters : {3, 5}) {
    for (const bool is_killed : {false, true}) {
      std::uint64_t terms = 0;
      std::vector<std::uint64_t> outages_ms;
      for (std::uint64_t seed = 1; seed <= kRounds; ++seed) {
        TimedCluster cluster(voters, 1, seed);
        cluster.serve_clients();
        cluster.slow_down_disks(/*with_write=*/voters == 5 || seed % 2 == 0);
        const TimedCluster::Failover failover = cluster.silence_leader(is_killed);
        outages_ms.push_back(failover.ms);
        terms += failover.terms;
      }
      std::ranges::sort(outages_ms);
      SCOPED_TRACE(std::to_string(voters) + (is_killed ? " voters, a killed leader" : " voters, a silent leader"));
      EXPECT_LE(outages_ms[kRounds * 9 / 10], is_killed ? 4000U : 5000U);
      EXPECT_EQ(terms, kRounds);
    }
  }
}

// Node 1 has just heard its leader, node 2. Its log has two entries.
struct SilentLeaderRules : ::testing::Test {
  void follow(std::uint64_t seed = 1, std::uint64_t id = 1) {
    bench = std::make_unique<Bench>(Cluster::voters(5), std::vector{command_entry(2, 1, "a")});
    bench->config = default_timing();
    bench->config.id = NodeId{id};
    bench->config.incarnation = Incarnation{100 + id};
    bench->config.lease_longest_us = lease_us;
    bench->raft = std::make_unique<Raft>(bench->config, bench->restored, seed);
    heartbeat();
  }
  void heartbeat() {
    AppendEntries request = append(1, 2, 1);
    request.lease_us = lease_us;
    receive(2, request);
  }
  void receive(std::uint64_t from, Message message) {
    bench->step(Receive{{NodeId{from}, bench->config.id, GroupId{}, Incarnation{100 + from}, std::move(message)}});
  }
  bool grants_pre_vote(std::uint64_t to, std::uint64_t last_index) {
    RequestVote request = vote_request(2, last_index, 1);
    request.pre_vote = true;
    receive(to, request);
    const auto* reply = bench->said<RequestVoteReply>(to);
    return reply != nullptr && reply->granted;
  }
  std::uint32_t ticks_until_request() {
    std::uint32_t ticks = 0;
    do {
      bench->tick(1);
    } while (++ticks < 1000 && bench->said<RequestVote>() == nullptr);
    return ticks;
  }

  std::uint64_t lease_us = 0;
  std::unique_ptr<Bench> bench;
};

TEST_F(SilentLeaderRules, TheFirstTimeoutIsAtMostATenthLongerThanTheMinimum) {
  std::set<std::uint32_t> seen;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    follow(seed);
    seen.insert(ticks_until_request());
  }
  EXPECT_EQ(*seen.begin(), 100U);
  EXPECT_EQ(*seen.rbegin(), 109U);
}

TEST_F(SilentLeaderRules, AVoterIgnoresPreVotesUntilTheMinimumTimeout) {
  follow();
  bench->tick(99);
  EXPECT_FALSE(grants_pre_vote(3, 3));
  bench->tick(1);
  EXPECT_TRUE(grants_pre_vote(3, 3));
}

TEST_F(SilentLeaderRules, OnlyTheFirstPreVoteIsRepeatedAndRetriesUseTheWideRange) {
  std::set<std::uint32_t> retries;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    follow(seed);
    ticks_until_request();
    receive(3, RequestVoteReply{Term{2}, true, true});
    EXPECT_EQ(ticks_until_request(), 10U);
    EXPECT_EQ(bench->said<RequestVote>(3), nullptr) << "node 3 has answered";
    EXPECT_NE(bench->said<RequestVote>(4), nullptr);
    for (int i = 0; i < 20 && bench->said<RequestVote>(3) == nullptr; ++i) ticks_until_request();
    retries.insert(ticks_until_request());
  }
  EXPECT_GE(*retries.begin(), 100U);
  EXPECT_GT(*retries.rbegin(), 150U);
  EXPECT_LT(*retries.rbegin(), 200U);
}

TEST_F(SilentLeaderRules, GrantsPostponeTheOwnPreVoteButNotBeyondTwoTimeouts) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    follow(seed);
    bench->tick(100);
    if (bench->raft->role() != Role::kFollower) continue;
    std::uint32_t ticks = 100;
    for (; ticks < 300 && bench->raft->role() == Role::kFollower; ++ticks) {
      ASSERT_TRUE(grants_pre_vote(3, 2));
      bench->tick(1);
    }
    EXPECT_GE(ticks, 150U);
    EXPECT_LT(ticks, 200U);
  }
}

TEST_F(SilentLeaderRules, APreCandidateWithdrawsOnlyForANewerLogOrASmallerId) {
  const auto role_after_grant = [this](std::uint64_t rival, std::uint64_t last_index) {
    follow(1, 4);
    ticks_until_request();
    bench->tick(5);
    EXPECT_TRUE(grants_pre_vote(rival, last_index));
    return bench->raft->role();
  };
  EXPECT_EQ(role_after_grant(5, 3), Role::kFollower);
  EXPECT_EQ(role_after_grant(3, 2), Role::kFollower);
  EXPECT_LT(ticks_until_request(), 100U) << "it retries in case the rival cannot win";
  EXPECT_EQ(role_after_grant(5, 2), Role::kPreCandidate);
}

TEST_F(SilentLeaderRules, ARetryIsNotWithdrawn) {
  follow();
  bench->tick(310);
  EXPECT_TRUE(grants_pre_vote(3, 3));
  EXPECT_EQ(bench->raft->role(), Role::kPreCandidate);
}

TEST_F(SilentLeaderRules, FullAndDrainedNodesStillGoLast) {
  for (const Input& handicap : {Input{DiskRoom{true}}, Input{Drained{NodeId{1}, true}}}) {
    follow();
    bench->step(handicap);
    heartbeat();
    bench->tick(100);
    EXPECT_FALSE(grants_pre_vote(3, 1));
    EXPECT_TRUE(grants_pre_vote(4, 2));
    EXPECT_GE(ticks_until_request(), 200U);
  }
}

TEST_F(SilentLeaderRules, ALeaseThatOutlastsTheTimeoutStillBinds) {
  lease_us = 1'500'000;
  follow();
  bench->tick(140);
  EXPECT_EQ(bench->raft->role(), Role::kFollower);
  EXPECT_FALSE(grants_pre_vote(3, 3));
  EXPECT_LT(ticks_until_request(), 200U);
}

// A drained voter would not ask for three timeouts, so the other follower must ask it again.
TEST(SilentLeader, AVoterThatIgnoredThePreVoteIsAskedAgain) {
  Cluster cluster({.members = Cluster::voters(3), .config = default_timing()});
  cluster.elect(1);
  cluster.step(3, Drained{NodeId{3}, true});
  cluster.crash(1);
  cluster.tick(2, 15);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.leader() == 2; }, 110));
}

}  // namespace
}  // namespace redraft::raft::testing
