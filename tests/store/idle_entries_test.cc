// The order in which XREADGROUP CLAIM takes pending entries, and the work that finding them takes.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <tuple>
#include <vector>

#include "server/store/stream.h"
#include "tests/store/draw.h"
#include "tests/store/no_breath.h"

namespace redraft::store {
namespace {

struct PendingStream {
  explicit PendingStream(std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i) add();
  }

  void append() { stream.append({stream.last_id().ms + 1, 0}, std::array<std::string_view, 2>{"f", "v"}); }

  void add() {
    append();
    group.deliver(stream.last_id(), consumer, now_ms, 1);
  }

  std::vector<StreamId> idle(std::uint64_t latest_ms, std::size_t count) {
    std::vector<StreamId> ids;
    group.for_each_idle(latest_ms, steps, [&](const Delivery& delivery) {
      ids.push_back(delivery.id);
      return ids.size() != count;
    });
    return ids;
  }

  [[nodiscard]] std::vector<StreamId> idle_by_sorting(std::uint64_t latest_ms, std::size_t count) const {
    std::vector<std::tuple<bool, std::uint64_t, std::uint64_t, StreamId>> all;
    for (Stream::Cursor entry(stream, {}, kStreamIdMax); entry.next();) {
      const Delivery* const found = group.pending().find(entry.id());
      if (found == nullptr || found->delivered_ms > latest_ms) continue;
      all.emplace_back(found->consumer != nullptr, found->delivered_ms, found->order, found->id);
    }
    std::sort(all.begin(), all.end());
    std::vector<StreamId> ids(std::min(count, all.size()));
    for (std::size_t i = 0; i < ids.size(); ++i) ids[i] = std::get<StreamId>(all[i]);
    return ids;
  }

  void claim(StreamId id) {
    group.advance_order();
    group.deliver(id, consumer, now_ms, 2);
  }

  Shared shared;
  Stream stream{shared};
  ConsumerGroup& group = stream.create_group("group", {}, 0);
  Consumer& consumer = group.create_consumer("consumer", 0);
  NoBreath breather;
  Steps steps{breather};
  std::uint64_t now_ms = 100;
};

void change_pending(PendingStream& pending, Draw& draw) {
  const StreamId last = pending.stream.last_id();
  const StreamId id{draw.between(1, last.ms + 2), 0};  // RESTORE can make a future id pending
  switch (draw.below(9)) {
    case 0:
      return pending.add();
    case 1:
      return pending.append();
    case 2:
      return pending.group.release(id, 1);
    case 3:
      return pending.group.deliver(id, pending.consumer, draw.below(pending.now_ms + 1), 1);
    case 4:
      pending.group.acknowledge(id);
      return;
    case 5:
      pending.stream.erase(id);
      return;
    case 6:
      // XSETID lets XADD give out the ids of deleted entries again.
      if (!draw.one_in(20)) return;
      pending.stream.trim({.length = 0}, pending.breather);
      return pending.stream.set_ids({last.ms / 2, 0}, 0, {});
    default:
      pending.now_ms += draw.below(3);
  }
}

TEST(IdleEntries, ComeInTheOrderOfASortOfAllPendingEntries) {
  for (std::uint64_t seed = 1; seed <= testing::seeds(24); ++seed) {
    Draw draw(seed);
    PendingStream pending(draw.below(300));
    for (int step = 0; step < 150; ++step) {
      for (std::uint64_t left = draw.skewed(1, 60); left > 0; --left) change_pending(pending, draw);
      const std::uint64_t latest_ms = pending.now_ms - draw.skewed(0, 100);
      const std::size_t count = draw.one_in(10) ? 1000 : draw.skewed(1, 40);
      const std::vector<StreamId> ids = pending.idle(latest_ms, count);
      ASSERT_TRUE(ids == pending.idle_by_sorting(latest_ms, count)) << "seed " << seed << ", step " << step;
      if (draw.one_in(3)) continue;
      for (const StreamId id : ids) pending.claim(id);
    }
  }
}

constexpr std::uint64_t kManyPending = 20'000;
constexpr std::uint64_t kStepsPerBreath = 256;

TEST(IdleEntries, AClaimTakesConstantAmortizedWork) {
  PendingStream pending(kManyPending);
  constexpr std::uint64_t kClaims = 2000;
  for (std::uint64_t i = 1; i <= kClaims; ++i) {
    const std::vector<StreamId> ids = pending.idle(pending.now_ms, 1);
    ASSERT_TRUE(ids == std::vector<StreamId>(1, {i, 0}));
    pending.claim(ids.front());
  }
  EXPECT_LT(pending.breather.breaths * kStepsPerBreath, 100 * kClaims);
}

TEST(IdleEntries, TrimmedEntriesArePassedOnlyOnce) {
  PendingStream pending(kManyPending);
  pending.stream.trim({.length = 0}, pending.breather);
  EXPECT_TRUE(pending.idle(pending.now_ms, 1).empty());
  const std::uint64_t breaths = pending.breather.breaths;
  EXPECT_GT(breaths, kManyPending / kStepsPerBreath) << "the first search yields";
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(pending.idle(pending.now_ms, 1).empty());
  EXPECT_LE(pending.breather.breaths, breaths + 1);
}

}  // namespace
}  // namespace redraft::store
