// Tests the plan of CLUSTER REBALANCE, and the log entries that start and cancel slot moves.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "base/random.h"
#include "server/replica/shards/moves/rebalance_plan.h"

namespace redraft::replica {
namespace {

using store::ShardId;
using store::SlotSet;

SlotSet slot_range(std::uint32_t first, std::uint32_t last) {
  SlotSet slots;
  slots.add({first, last});
  return slots;
}

// Some shards get no slots, some slots get no shard, and weights range from 0 to the largest.
std::vector<WeightedShard> random_shards(Random& random) {
  std::vector<WeightedShard> shards(1 + random.below(random.below(4) == 0 ? 100 : 6));
  const std::uint64_t weight_max = std::array<std::uint64_t, 4>{1, 3, 100, UINT32_MAX}[random.below(4)];
  for (std::size_t i = 0; i < shards.size(); ++i) {
    shards[i] = {static_cast<ShardId>(3 * i + 1), static_cast<std::uint32_t>(random.below(weight_max + 1))};
  }
  shards[random.below(shards.size())].weight = static_cast<std::uint32_t>(weight_max);
  const std::uint64_t owners = 1 + random.below(shards.size());
  const std::uint64_t end = random.below(3) == 0 ? store::kSlotCount : random.below(300);
  for (std::uint64_t first = 0; first < end;) {
    const std::uint64_t last = std::min(first + random.below(end / 8 + 1), end - 1);
    if (random.below(10) != 0) {
      shards[random.below(owners)].slots.add({static_cast<std::uint32_t>(first), static_cast<std::uint32_t>(last)});
    }
    first = last + 1;
  }
  return shards;
}

// Carries out the plan, and returns the number of slots that have moved.
std::uint64_t carry_out(const RebalancePlan& plan, std::vector<WeightedShard>& shards) {
  const auto slots_of = [&](ShardId id) -> SlotSet& {
    return std::ranges::find(shards, id, &WeightedShard::id)->slots;
  };
  std::uint64_t moved = 0;
  for (const auto& [source, moves] : plan) {
    for (const SlotMove& move : moves) {
      EXPECT_FALSE(plan.contains(move.target)) << "a shard both gives and gets slots";
      EXPECT_FALSE(move.slots.empty());
      const std::uint32_t before = slots_of(source).count();
      slots_of(source).remove(move.slots);
      EXPECT_EQ(slots_of(source).count() + move.slots.count(), before) << "the source lacks a slot";
      slots_of(move.target).add(move.slots);
      moved += move.slots.count();
    }
  }
  return moved;
}

TEST(RebalancePlan, GeneratedClustersReachTheirSharesWithTheFewestMoves) {
  for (std::uint64_t seed = 1; seed <= 500; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    std::vector<WeightedShard> shards = random_shards(random);
    std::uint64_t slots = 0;
    std::uint64_t weights = 0;
    for (const WeightedShard& shard : shards) {
      slots += shard.slots.count();
      weights += shard.weight;
    }
    // Any plan moves the slots above a shard's rounded-up share, and fills each shard to its rounded-down share.
    std::uint64_t surplus = 0;
    std::uint64_t deficit = 0;
    const auto least = [&](const WeightedShard& shard) { return slots * shard.weight / weights; };
    const auto most = [&](const WeightedShard& shard) { return (slots * shard.weight + weights - 1) / weights; };
    for (const WeightedShard& shard : shards) {
      surplus += shard.slots.count() - std::min<std::uint64_t>(shard.slots.count(), most(shard));
      deficit += least(shard) - std::min<std::uint64_t>(shard.slots.count(), least(shard));
    }
    EXPECT_EQ(carry_out(plan_rebalance(shards), shards), std::max(surplus, deficit));
    for (const WeightedShard& shard : shards) {
      EXPECT_GE(shard.slots.count(), least(shard));
      EXPECT_LE(shard.slots.count(), most(shard));
    }
    ASSERT_TRUE(plan_rebalance(shards).empty()) << "a second rebalance moves slots";
  }
}

class JobChanges : public ::testing::Test {
 protected:
  using Kind = JobChange::Kind;

  JobChanges() {
    shard_.slots.activate(true);
    shard_.slots.hand_over(slot_range(1000, 16383), 2);
    shard_.self = 1;
    shard_.phase = store::ShardState::Phase::kMember;
  }
  CallReply apply(std::string_view bytes) { return apply_job_change(shard_, std::array{kAdminRequester, bytes}, 5); }
  std::string error_of(const JobChange& change) {
    const CallReply reply = apply(store::encode(change));
    return reply.is_done() ? std::string() : reply.text;
  }

  store::ShardState shard_;
};

TEST_F(JobChanges, AllJobsStartOrNone) {
  const SlotMove first{2, slot_range(0, 9)};
  EXPECT_EQ(error_of({.moves = {first, {3, slot_range(990, 1010)}}}), "ERR Slot 1000 is not served by this shard");
  EXPECT_EQ(error_of({.moves = {first, {3, slot_range(9, 10)}}}), "ERR Slot 9 is being moved already");
  EXPECT_EQ(error_of({.moves = {first, {1, slot_range(10, 10)}}}), "ERR The target is this shard");
  EXPECT_TRUE(shard_.jobs.empty());
  EXPECT_EQ(error_of({.moves = {first, {3, slot_range(10, 10)}}}), "");
  EXPECT_EQ(error_of({.moves = {{3, slot_range(5, 20)}}}), "ERR Slot 5 is being moved already");
  EXPECT_EQ(shard_.moving_slots(), slot_range(0, 10));
  EXPECT_EQ(error_of({.kind = Kind::kCancel}), "");
  EXPECT_TRUE(shard_.moving_slots().empty());
}

TEST_F(JobChanges, OnlyTheLatestSurveyMayStartJobsAndOnlyOnce) {
  const std::vector<SlotMove> moves{{2, slot_range(0, 9)}};
  EXPECT_EQ(error_of({Kind::kStartRebalance, 7, moves}), kSlotsMovingError);
  EXPECT_EQ(error_of({Kind::kSurvey, 7}), "");
  EXPECT_FALSE(store::decode<SlotSurvey>(apply(store::encode(JobChange{Kind::kSurvey, 8})).text)->moving);
  EXPECT_EQ(error_of({Kind::kStartRebalance, 7, moves}), kSlotsMovingError);
  for (int repeated = 0; repeated < 2; ++repeated) {
    EXPECT_EQ(error_of({Kind::kStartRebalance, 8, moves}), "");
    EXPECT_TRUE(store::decode<SlotSurvey>(apply(store::encode(JobChange{Kind::kSurvey, 8})).text)->moving);
  }
  EXPECT_EQ(shard_.jobs.size(), 1u);
}

TEST_F(JobChanges, ATruncatedEntryChangesNothing) {
  const std::string whole = store::encode(JobChange{.moves = {{2, slot_range(0, 300)}, {3, slot_range(400, 500)}}});
  for (std::size_t size = 0; size < whole.size(); ++size) EXPECT_FALSE(apply(whole.substr(0, size)).is_done());
  EXPECT_TRUE(shard_.jobs.empty());
}

}  // namespace
}  // namespace redraft::replica
