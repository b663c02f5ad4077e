// The leader's process is killed, and all followers' connections to it are refused within milliseconds. Several
// followers may become candidates at the same time, with equal logs. A candidate must not depose the one that has just
// won.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/raft/cluster.h"

namespace redraft::raft::testing {
namespace {

constexpr std::uint32_t kTick_ms = 10;
constexpr std::uint32_t kElectionTimeout_ms = 1000;

struct Outage {
  std::uint32_t ms = 0;  // the time until a new leader has committed an entry
  std::uint64_t terms = 0;
};

// Kills the leader and measures the outage, simulating time in steps of 1 ms. A message takes 2 ms on average and a
// disk write 4 ms, and the nodes' ticks are not aligned.
Outage after_kill(std::uint64_t members, std::uint64_t seed) {
  Cluster::Options options;
  options.members = Cluster::voters(members);
  options.seed = seed;
  options.config.election_timeout_ticks = kElectionTimeout_ms / kTick_ms;
  options.config.heartbeat_ticks = 10;
  options.config.early_election_ticks = options.config.election_timeout_ticks / 10;
  options.config.disk_stall_ticks_max = 4 * options.config.election_timeout_ticks;
  Cluster cluster(std::move(options));
  Random random(seed);
  cluster.elect(1);
  cluster.tick_all(20);
  cluster.settle();
  const Term term = cluster.raft(1).term();
  cluster.crash(1);

  std::map<std::uint64_t, std::uint32_t> refused_at;
  std::map<std::uint64_t, std::uint32_t> tick_at;
  for (std::uint64_t id = 2; id <= members; ++id) {
    refused_at[id] = random.below(20);
    tick_at[id] = random.below(kTick_ms);
  }
  for (std::uint32_t ms = 0; ms < 10 * kElectionTimeout_ms; ++ms) {
    const std::uint64_t leader = cluster.leader();
    if (leader != 0 && cluster.raft(leader).has_committed_in_term()) {
      return {ms, cluster.raft(leader).term().value - term.value};
    }
    cluster.now_us += 1000;
    for (const auto& [id, at] : refused_at) {
      if (ms == at) cluster.step(id, LinkRefused{NodeId{1}});
      if (ms % kTick_ms == tick_at[id]) cluster.tick(id);
      if (random.below(4) == 0) cluster.persist(id, 1);
    }
    for (std::size_t there = cluster.network().size(); there > 0 && random.below(2) == 0; --there) cluster.deliver(0);
  }
  return {10 * kElectionTimeout_ms, 0};
}

TEST(EarlyElection, ACandidateDoesNotDeposeANewlyElectedLeader) {
  constexpr std::uint64_t kRounds = 3000;
  for (const std::uint64_t members : {3, 5}) {
    std::vector<std::uint32_t> outages;
    std::uint64_t repeated = 0;
    for (std::uint64_t seed = 1; seed <= kRounds; ++seed) {
      const Outage outage = after_kill(members, seed);
      outages.push_back(outage.ms);
      if (outage.terms != 1) ++repeated;
    }
    std::ranges::sort(outages);
    const auto late = std::ranges::count_if(outages, [](std::uint32_t ms) { return ms > kElectionTimeout_ms / 2; });
    EXPECT_LE(late, kRounds / 1000) << members << " members, worst " << outages.back() << " ms";
    EXPECT_LE(repeated, kRounds / 100) << members << " members";
    EXPECT_LT(outages[kRounds / 2], kElectionTimeout_ms / 10) << members << " members";
  }
}

}  // namespace
}  // namespace redraft::raft::testing
