#include "server/store/idempotency_table.h"

#include <gtest/gtest.h>

#include <string>

#include "server/store/part.h"
#include "server/store/restorer.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

constexpr std::uint64_t kNow_ms = 1'700'000'000'000;

IdempotencyTable::Id id(std::uint64_t made_ms, std::uint64_t number) {
  return *IdempotencyTable::read(std::to_string(made_ms) + "-" + std::to_string(number));
}

IdempotencyTable::Use use_of(const IdempotencyTable& answers, const IdempotencyTable::Id& id,
                             std::uint64_t now_ms = kNow_ms) {
  IdempotencyTable::Answer answer;
  return answers.look_up(id, now_ms, answer);
}

std::optional<std::string> reply_to(const IdempotencyTable& answers, const IdempotencyTable::Id& id) {
  IdempotencyTable::Answer answer;
  EXPECT_EQ(answers.look_up(id, kNow_ms, answer), IdempotencyTable::Use::kAnswered);
  return answer.reply;
}

IdempotencyTable restored(const IdempotencyTable& from) {
  std::string bytes;
  from.append_settings(bytes, true);
  IdempotencyTable to;
  std::string_view rest = bytes;
  std::size_t count = 0;
  std::string last;
  for (; !rest.empty(); ++count) {
    std::string_view name;
    std::string_view value;
    EXPECT_TRUE(take_bytes(rest, name) && take_bytes(rest, value));
    EXPECT_LT(last, name) << "an older node keeps them in the order of their names";
    last = name;
    EXPECT_TRUE(to.restore_setting(name, value));
  }
  EXPECT_EQ(count, from.setting_count());
  std::string again;
  to.append_settings(again, true);
  EXPECT_EQ(again, bytes);
  return to;
}

TEST(IdempotencyTableTest, ParsesAnIdAsTimestampAndSuffix) {
  EXPECT_EQ(IdempotencyTable::read("1700000000000-a")->made_ms, kNow_ms);
  for (const char* const text : {"", "-", "17", "17-", "-a", "a-17", "17a-b", "12345678901234567-a", "+1-a"}) {
    EXPECT_FALSE(IdempotencyTable::read(text)) << text;
  }
}

TEST(IdempotencyTableTest, KeepsAReplyUntilItsIdExpires) {
  IdempotencyTable answers;
  const IdempotencyTable::Id first = id(kNow_ms, 1);
  EXPECT_EQ(use_of(answers, first), IdempotencyTable::Use::kNever);
  answers.add(first, 7, false, ":1\r\n");
  EXPECT_EQ(reply_to(answers, first), ":1\r\n");
  EXPECT_EQ(use_of(answers, id(kNow_ms, 2)), IdempotencyTable::Use::kNever);
  EXPECT_EQ(use_of(answers, id(kNow_ms - IdempotencyTable::kKept_ms - 1, 2)), IdempotencyTable::Use::kForgotten);
  EXPECT_EQ(use_of(answers, id(kNow_ms + IdempotencyTable::kAhead_ms + 1, 2)), IdempotencyTable::Use::kTooNew);
  answers.forget(kNow_ms + IdempotencyTable::kKept_ms + 1001);
  // The id stays forgotten even if the wall clock has gone back since.
  EXPECT_EQ(use_of(answers, first), IdempotencyTable::Use::kForgotten);
  EXPECT_EQ(use_of(restored(answers), first), IdempotencyTable::Use::kForgotten);
}

TEST(IdempotencyTableTest, DropsTheOldestIdsAboveTheLimit) {
  IdempotencyTable answers;
  for (std::uint64_t i = 0; i <= IdempotencyTable::kIdsMax; ++i)
    answers.add(id(kNow_ms + i / 1000, i), i, false, ":1\r\n");
  IdempotencyTable level_two = answers;
  level_two.forget(kNow_ms, IdempotencyTable::Policy::kOneLimit);
  EXPECT_EQ(use_of(level_two, id(kNow_ms, 0)), IdempotencyTable::Use::kForgotten);
  answers.forget(kNow_ms);
  EXPECT_EQ(use_of(answers, id(kNow_ms, 0)), IdempotencyTable::Use::kAnswered) << "the last seconds are always kept";
  answers.forget(kNow_ms + IdempotencyTable::kCurrent_ms + 1001);
  EXPECT_EQ(use_of(answers, id(kNow_ms, 0)), IdempotencyTable::Use::kForgotten);
  EXPECT_EQ(use_of(answers, id(kNow_ms, 77)), IdempotencyTable::Use::kForgotten);
}

TEST(IdempotencyTableTest, AFastClockDoesNotAffectOtherClients) {
  IdempotencyTable answers;
  const std::string reply(100, 'r');
  std::uint64_t number = 0;
  std::size_t refused = 0;
  for (std::uint64_t now_ms = kNow_ms; now_ms < kNow_ms + 60'000; now_ms += 50) {
    answers.forget(now_ms);
    const IdempotencyTable::Id current = id(now_ms, ++number);
    ASSERT_EQ(use_of(answers, current, now_ms), IdempotencyTable::Use::kNever);
    answers.add(current, 1, false, reply);
    for (int i = 0; i < 600; ++i) {
      const IdempotencyTable::Id future = id(now_ms + 50'000, ++number);
      use_of(answers, future, now_ms) == IdempotencyTable::Use::kNever ? answers.add(future, 1, false, reply)
                                                                       : void(++refused);
    }
    ASSERT_EQ(reply_to(answers, current), reply);
  }
  EXPECT_GT(refused, 0u) << "future ids are bounded too";
}

TEST(IdempotencyTableTest, DropsLargeRepliesButKeepsTheirIds) {
  IdempotencyTable answers;
  const std::string large(IdempotencyTable::kReplyMax, 'x');
  answers.add(id(kNow_ms, 1), 1, false, large + "x");
  EXPECT_EQ(reply_to(answers, id(kNow_ms, 1)), std::nullopt);
  for (std::uint64_t i = 2; i < 22; ++i) answers.add(id(kNow_ms, i), i, true, large);
  EXPECT_EQ(reply_to(answers, id(kNow_ms, 2)), std::nullopt);
  EXPECT_EQ(reply_to(answers, id(kNow_ms, 21)), large);
  const IdempotencyTable copy = restored(answers);
  EXPECT_EQ(reply_to(copy, id(kNow_ms, 2)), std::nullopt);
  EXPECT_EQ(reply_to(copy, id(kNow_ms, 21)), large);
  std::string bytes;
  answers.append_settings(bytes, true);
  EXPECT_LT(bytes.size(), IdempotencyTable::kRepliesMax + large.size());
}

TEST(IdempotencyTableTest, RestoresAndRemovesBlockedCommands) {
  IdempotencyTable answers;
  const WaiterId waiter{1, 2, 3};
  answers.wait(waiter, {id(kNow_ms, 1), true});
  IdempotencyTable copy = restored(answers);
  EXPECT_EQ(copy.waiter_of(id(kNow_ms, 1)), waiter);
  EXPECT_TRUE(copy.end_wait(waiter)->resp3);
  EXPECT_FALSE(copy.end_wait(waiter));
  EXPECT_FALSE(copy.waiter_of(id(kNow_ms, 1)));
}

TEST(IdempotencyTableTest, RejectsMalformedSettings) {
  IdempotencyTable answers;
  answers.add(id(kNow_ms, 1), 7, false, ":1\r\n");
  std::string bytes;
  answers.append_settings(bytes, true);
  std::string_view rest = bytes;
  std::string_view name;
  std::string_view value;
  ASSERT_TRUE(take_bytes(rest, name) && take_bytes(rest, value));
  for (std::size_t size = 0; size < value.size(); ++size) {
    EXPECT_FALSE(IdempotencyTable().restore_setting(name, value.substr(0, size))) << size;
  }
  EXPECT_FALSE(IdempotencyTable().restore_setting("~once-x", value));
  EXPECT_FALSE(IdempotencyTable().restore_setting("~once", "x"));
}

// Nodes at feature level 1 treat the stored replies as settings.
TEST(IdempotencyTableTest, IsPartOfTheSnapshotAndTheDigest) {
  Store store({});
  const auto written = [&store] {
    std::string bytes;
    store.begin_walk();
    while (store.walk(bytes)) {
    }
    return bytes;
  };
  const std::string without = written();
  const std::string digest = store.digest_of_rest({}, false);
  store.idempotency_table().add(id(kNow_ms, 1), 7, false, ":1\r\n");
  EXPECT_NE(store.digest_of_rest({}, false), digest);
  Restorer restorer;
  ASSERT_TRUE(restorer.add(written()).ok());
  auto copy = restorer.finish();
  ASSERT_TRUE(copy.ok());
  EXPECT_EQ(reply_to((*copy)->idempotency_table(), id(kNow_ms, 1)), ":1\r\n");
  EXPECT_FALSE((*copy)->setting("~once"));
  EXPECT_GT(written().size(), without.size());
}

}  // namespace
}  // namespace redraft::store
