#include "server/tools/restore/consistent_cut.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <vector>

#include "base/random.h"

namespace redraft::tools {
namespace {

using store::ShardId;

// A history of two-phase commits whose steps interleave at random. Each step is one entry and takes a millisecond.
class CommitHistory {
 public:
  struct Attempt {
    store::AttemptId id;
    std::uint64_t commit = 0;
    std::uint64_t done = 0;
    std::map<ShardId, std::pair<std::uint64_t, std::uint64_t>> parts = {};  // the indexes of Lock and Unlock
  };

  CommitHistory(Random& random, ShardId shards, std::int64_t skew_ms) {
    for (ShardId shard = 1; shard <= shards; ++shard) {
      skews[shard] = random.below(skew_ms + 1);
      steps_[shard] = {0};
    }
    std::vector<Attempt> running;
    while (++now_ < kSteps || !running.empty()) {
      if (now_ < kSteps && running.size() < 4 && random.below(3) == 0) {
        Attempt& attempt = running.emplace_back(Attempt{{1 + random.below(shards), 1, now_}});
        for (int i = 0; i < 2; ++i) attempt.parts[1 + (attempt.id.shard + random.below(shards - 1)) % shards] = {};
      }
      if (running.empty() || random.below(5) == 0) {
        log(1 + random.below(shards));
        continue;
      }
      const auto attempt = running.begin() + random.below(std::ssize(running));
      if (advance(*attempt)) continue;
      attempts.push_back(*attempt);
      running.erase(attempt);
    }
  }

  [[nodiscard]] std::uint64_t index_at(ShardId shard, std::uint64_t step) const {
    return static_cast<std::uint64_t>(std::ranges::upper_bound(steps_.at(shard), step) - steps_.at(shard).begin()) - 1;
  }

  // Returns what a replay of the entries after `base` and up to `last` finds. A token is its entry's index.
  [[nodiscard]] ShardTrace trace(ShardId shard, std::uint64_t base, std::uint64_t last) const {
    ShardTrace found;
    found.base = found.base_token = found.joined = base;
    for (std::uint64_t index = base; index <= last; ++index) {
      found.clocks.push_back(steps_.at(shard)[index] + static_cast<std::uint64_t>(skews.at(shard)));
    }
    const auto seen = [&](std::uint64_t index) { return index > last ? kNeverLogged : std::max(index, base); };
    for (const Attempt& attempt : attempts) {
      if (attempt.id.shard == shard && attempt.commit <= last && attempt.done > base) {
        ShardTrace::Commit& commit = found.commits[attempt.id] = {seen(attempt.commit), seen(attempt.done)};
        for (const auto& [other, part] : attempt.parts) commit.parts[other] = {part.first};
      }
      if (!attempt.parts.contains(shard)) continue;
      const auto [lock, unlock] = attempt.parts.at(shard);
      if (lock > last || unlock <= base) continue;
      found.locks[{attempt.id, lock}] = {seen(lock), seen(unlock), unlock <= last, attempt.commit};
    }
    return found;
  }

  // Returns true if a restore of `cut` gives each attempt all of its parts or none.
  [[nodiscard]] bool is_atomic(const LogCut& cut) const {
    return std::ranges::all_of(attempts, [&](const Attempt& attempt) {
      const std::uint64_t decided = cut.at(attempt.id.shard);
      return std::ranges::all_of(attempt.parts, [&](const auto& part) {
        const auto [lock, unlock] = part.second;
        const bool is_pending = attempt.commit <= decided && decided < attempt.done && lock <= cut.at(part.first);
        return (unlock <= cut.at(part.first) || is_pending) == (attempt.commit <= decided);
      });
    });
  }

  static constexpr std::uint64_t kSteps = 400;
  std::map<ShardId, std::int64_t> skews;
  std::vector<Attempt> attempts;

 private:
  std::uint64_t log(ShardId shard) {
    steps_[shard].push_back(now_);
    return steps_[shard].size() - 1;
  }

  // Logs the attempt's next entry. Returns false if that was its last.
  bool advance(Attempt& attempt) {
    for (auto& [shard, part] : attempt.parts) {
      std::uint64_t& next = attempt.commit == 0 ? part.first : part.second;
      if (next != 0) continue;
      next = log(shard);
      return true;
    }
    (attempt.commit == 0 ? attempt.commit : attempt.done) = log(attempt.id.shard);
    return attempt.done == 0;
  }

  std::uint64_t now_ = 0;
  std::map<ShardId, std::vector<std::uint64_t>> steps_;  // at which each entry was logged
};

ShardTraces views_of(const std::map<ShardId, ShardTrace>& traces) {
  ShardTraces views;
  for (const auto& [shard, trace] : traces) views[shard] = &trace;
  return views;
}

std::uint64_t cut_seeds() {
  return std::getenv("REDRAFT_LONG") != nullptr ? 20'000 : 500;
}

TEST(ConsistentCut, IsAtomicAndKeepsTheLastCommonInstant) {
  int broken_starts = 0;
  for (std::uint64_t seed = 1; seed <= cut_seeds(); ++seed) {
    Random random(seed);
    const auto shards = 2 + random.below(ShardId{4});
    const CommitHistory history(random, shards, 0);
    std::map<ShardId, ShardTrace> traces;
    LogCut start;
    std::uint64_t common = CommitHistory::kSteps;
    for (ShardId shard = 1; shard <= shards; ++shard) {
      const std::uint64_t step = 100 + random.below(300U);
      common = std::min(common, step);
      start[shard] = history.index_at(shard, step);
      traces[shard] = history.trace(shard, history.index_at(shard, random.below(100U)),
                                    history.index_at(shard, step + random.below(2U) * random.below(50U)));
    }
    const ShardTraces views = views_of(traces);
    const LogCut cut = lower_until_consistent(views, find_dependencies(views), start);
    broken_starts += history.is_atomic(start) ? 0 : 1;
    ASSERT_TRUE(history.is_atomic(cut)) << "seed " << seed;
    for (const auto& [shard, index] : cut) {
      ASSERT_GE(index, history.index_at(shard, common)) << "seed " << seed;
      ASSERT_LE(index, start[shard]) << "seed " << seed;
    }
  }
  EXPECT_GT(broken_starts, 400);
}

TEST(ConsistentCut, AsksForAnEarlierTraceIfASnapshotIsTooLate) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    Random random(seed);
    const CommitHistory history(random, 2, 0);
    const std::map<ShardId, ShardTrace> traces{
        {1, history.trace(1, history.index_at(1, 250), history.index_at(1, 400))},
        {2, history.trace(2, 0, history.index_at(2, 400))}};
    const ShardTraces views = views_of(traces);
    const LogCut start{{1, history.index_at(1, 300)}, {2, history.index_at(2, 50)}};
    EXPECT_LT(lower_until_consistent(views, find_dependencies(views), start).at(1), traces.at(1).base) << seed;
  }
}

TEST(ConsistentCut, CommitsRevealTheOffsetsOfTheClocks) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    const CommitHistory history(random, 3, seed % 2 == 0 ? 0 : 3'600'000);
    std::map<ShardId, ShardTrace> traces;
    for (ShardId shard = 1; shard <= 3; ++shard) traces[shard] = history.trace(shard, 0, history.index_at(shard, 400));
    const ShardTraces views = views_of(traces);
    const ShardTimes offsets = clock_offsets(views, find_dependencies(views), history.skews);
    const std::int64_t fastest = std::max({history.skews.at(1), history.skews.at(2), history.skews.at(3)});
    for (const auto& [shard, offset] : offsets) {
      EXPECT_LE(std::abs(offset - (history.skews.at(shard) - fastest)), fastest == 0 ? 0 : 10) << "seed " << seed;
    }
  }
}

}  // namespace
}  // namespace redraft::tools
