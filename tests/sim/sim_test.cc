// Whole clusters under faults: seeds that once failed, and a few new ones. `runtests` runs the first of every aim.

#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <random>

#include "tests/sim/runner.h"

namespace redraft::sim {
namespace {

RunSummary run(std::uint64_t first, std::uint64_t seeds, Aim aim = Aim::kAll) {
  RunOptions options;
  options.aim = aim;
  options.first = first;
  options.seeds = seeds;
  options.jobs = 2;
  RunSummary summary = run_seeds(options);
  std::printf("%s", summary.describe().c_str());
  return summary;
}

// Each of these seeds failed once.
TEST(Simulation, SeedsThatFoundSomethingKeepEveryPromise) {
  struct Case {
    std::uint64_t seed;
    const char* what;
  };
  constexpr std::array kCases{
      Case{200158, "a directory emptied while a DEMOTE was on its way"},
      Case{201475, "... while a FORGET was on its way"},
      Case{300285, "... while a FORGET was in doubt"},
      Case{401945, "a FORGET of a live member before its peer was known to be gone"},
      Case{413447, "a learner emptied when it was about to be promoted"},
      Case{202634, "the logical clock stepped in mid-term (decision 0012)"},
      Case{202835, "the same, without a word of the last leader"},
      Case{407071, "a link that died in mid-handshake behind a one-way cut"},
      Case{414289, "a snapshot installed over a conflicting log whose end was not cut before a crash (pitfall E1)"},
      Case{500019, "a refused start ended the damaged segment, and a good copy of it did not help any more"},
      Case{500663, "a follower that waited for the snapshot of a leader long gone, and alone could lead"},
      Case{800285, "the same, where its vote was missed"},
      Case{900978, "a received snapshot that the log never heard of was damaged later (pitfall E1)"},
      Case{904431, "two watched keys in one place of WATCH's table, and a transaction without an answer"},
      Case{904445, "a transaction aborted by an expiry that no entry had yet"},
      Case{942761, "a blocking pop that was served, on a node that was told of its removal and not of that (B10)"},
      Case{20218, "a node came to know its users in the middle of a transaction, and ran the second half of it"},
      Case{910347, "a new option before the leader had heard that every member knows it"},
      Case{930534, "a script that a node knew from an EVAL whose client left before it ran"},
      Case{931872, "a node that joined on a disk that had been full at its start, and took its log for lost"},
      Case{971628, "a start that was refused in the breath of a large request, which only the simulator allowed"},
  };
  for (const Case& one : kCases) {
    SCOPED_TRACE(one.what);
    EXPECT_TRUE(run(one.seed, 1).failures.empty());
  }
}

// The seeds are printed with the verdict, so nothing is lost by not knowing them beforehand.
TEST(Simulation, NewSeedsKeepEveryPromise) {
  const std::uint64_t first = 1'000'000 + std::random_device()() % 1'000'000'000;
  std::printf("new seeds from %llu\n", static_cast<unsigned long long>(first));
  EXPECT_TRUE(run(first, 6).failures.empty());
}

// A follower got commands and a configuration in one message, and led before it had applied them: its clock began
// before theirs.
TEST(Simulation, ANewLeadersClockIsBehindNoEntry) {
  EXPECT_TRUE(run(2400147, 1, Aim::kMembers).failures.empty());
}

// The short last piece of a slot's keys overtook the long ones on the other lane, and the move restarted for ever.
TEST(Simulation, SlotsOfSeveralPiecesMove) {
  RunOptions options;
  options.shards = {1, 5};
  options.seeds = 1;
  for (const std::uint64_t seed : {1002U, 1014U, 1052U}) {
    options.first = seed;
    const RunSummary summary = run_seeds(options);
    EXPECT_TRUE(summary.failures.empty()) << summary.describe();
    EXPECT_GT(summary.total.moves, 0U);
  }
}

// A deposed leader answered a read-only transaction across shards with INDOUBT, and the proxy passed that error on.
TEST(Simulation, ProxyResendsAReadThatGetsInDoubt) {
  RunOptions options;
  options.shards = {2, 2};
  options.scenario = "sharded-failover";
  options.first = 309;
  options.seeds = 1;
  const RunSummary summary = run_seeds(options);
  EXPECT_TRUE(summary.failures.empty()) << summary.describe();
}

// A leader that had handed over answered -INDOUBT, because the other shards sent their replies to its successor.
TEST(Simulation, FormerLeaderAnswersItsCommitsAcrossShards) {
  RunOptions options;
  options.shards = {2, 3};
  options.scenario = "sharded-orderly-stop";
  options.seeds = 12;
  const RunSummary summary = run_seeds(options);
  EXPECT_TRUE(summary.failures.empty()) << summary.describe();
}

}  // namespace
}  // namespace redraft::sim
