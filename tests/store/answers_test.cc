#include "server/store/answers.h"

#include <gtest/gtest.h>

#include <string>

#include "server/store/part.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

constexpr std::uint64_t kNow_ms = 1'700'000'000'000;

Answers::Id id(std::uint64_t made_ms, std::uint64_t number) {
  return *Answers::read(std::to_string(made_ms) + "-" + std::to_string(number));
}

Answers::Use use_of(const Answers& answers, const Answers::Id& id, std::uint64_t now_ms = kNow_ms) {
  Answers::Answer answer;
  return answers.look_up(id, now_ms, answer);
}

std::optional<std::string> reply_to(const Answers& answers, const Answers::Id& id) {
  Answers::Answer answer;
  EXPECT_EQ(answers.look_up(id, kNow_ms, answer), Answers::Use::kAnswered);
  return answer.reply;
}

Answers restored(const Answers& from) {
  std::string bytes;
  from.append_settings(bytes, true);
  Answers to;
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

TEST(AnswersTest, ParsesAnIdAsTimestampAndSuffix) {
  EXPECT_EQ(Answers::read("1700000000000-a")->made_ms, kNow_ms);
  for (const char* const text : {"", "-", "17", "17-", "-a", "a-17", "17a-b", "12345678901234567-a", "+1-a"}) {
    EXPECT_FALSE(Answers::read(text)) << text;
  }
}

TEST(AnswersTest, KeepsAReplyUntilItsIdExpires) {
  Answers answers;
  const Answers::Id first = id(kNow_ms, 1);
  EXPECT_EQ(use_of(answers, first), Answers::Use::kNever);
  answers.add(first, 7, false, ":1\r\n");
  EXPECT_EQ(reply_to(answers, first), ":1\r\n");
  EXPECT_EQ(use_of(answers, id(kNow_ms, 2)), Answers::Use::kNever);
  EXPECT_EQ(use_of(answers, id(kNow_ms - Answers::kKept_ms - 1, 2)), Answers::Use::kForgotten);
  EXPECT_EQ(use_of(answers, id(kNow_ms + Answers::kAhead_ms + 1, 2)), Answers::Use::kTooNew);
  answers.forget(kNow_ms + Answers::kKept_ms + 1001);
  // The id stays forgotten even if the wall clock has gone back since.
  EXPECT_EQ(use_of(answers, first), Answers::Use::kForgotten);
  EXPECT_EQ(use_of(restored(answers), first), Answers::Use::kForgotten);
}

TEST(AnswersTest, DropsTheOldestIdsAboveTheLimit) {
  Answers answers;
  for (std::uint64_t i = 0; i <= Answers::kIdsMax; ++i) answers.add(id(kNow_ms + i / 1000, i), i, false, ":1\r\n");
  Answers level_two = answers;
  level_two.forget(kNow_ms, Answers::Policy::kOneLimit);
  EXPECT_EQ(use_of(level_two, id(kNow_ms, 0)), Answers::Use::kForgotten);
  answers.forget(kNow_ms);
  EXPECT_EQ(use_of(answers, id(kNow_ms, 0)), Answers::Use::kAnswered) << "the last seconds are always kept";
  answers.forget(kNow_ms + Answers::kCurrent_ms + 1001);
  EXPECT_EQ(use_of(answers, id(kNow_ms, 0)), Answers::Use::kForgotten);
  EXPECT_EQ(use_of(answers, id(kNow_ms, 77)), Answers::Use::kForgotten);
}

TEST(AnswersTest, AFastClockDoesNotAffectOtherClients) {
  Answers answers;
  const std::string reply(100, 'r');
  std::uint64_t number = 0;
  std::size_t refused = 0;
  for (std::uint64_t now_ms = kNow_ms; now_ms < kNow_ms + 60'000; now_ms += 50) {
    answers.forget(now_ms);
    const Answers::Id current = id(now_ms, ++number);
    ASSERT_EQ(use_of(answers, current, now_ms), Answers::Use::kNever);
    answers.add(current, 1, false, reply);
    for (int i = 0; i < 600; ++i) {
      const Answers::Id future = id(now_ms + 50'000, ++number);
      use_of(answers, future, now_ms) == Answers::Use::kNever ? answers.add(future, 1, false, reply) : void(++refused);
    }
    ASSERT_EQ(reply_to(answers, current), reply);
  }
  EXPECT_GT(refused, 0u) << "future ids are bounded too";
}

TEST(AnswersTest, DropsLargeRepliesButKeepsTheirIds) {
  Answers answers;
  const std::string large(Answers::kReplyMax, 'x');
  answers.add(id(kNow_ms, 1), 1, false, large + "x");
  EXPECT_EQ(reply_to(answers, id(kNow_ms, 1)), std::nullopt);
  for (std::uint64_t i = 2; i < 22; ++i) answers.add(id(kNow_ms, i), i, true, large);
  EXPECT_EQ(reply_to(answers, id(kNow_ms, 2)), std::nullopt);
  EXPECT_EQ(reply_to(answers, id(kNow_ms, 21)), large);
  const Answers copy = restored(answers);
  EXPECT_EQ(reply_to(copy, id(kNow_ms, 2)), std::nullopt);
  EXPECT_EQ(reply_to(copy, id(kNow_ms, 21)), large);
  std::string bytes;
  answers.append_settings(bytes, true);
  EXPECT_LT(bytes.size(), Answers::kRepliesMax + large.size());
}

TEST(AnswersTest, RestoresAndRemovesBlockedCommands) {
  Answers answers;
  const WaiterId waiter{1, 2, 3};
  answers.wait(waiter, {id(kNow_ms, 1), true});
  Answers copy = restored(answers);
  EXPECT_EQ(copy.waiter_of(id(kNow_ms, 1)), waiter);
  EXPECT_TRUE(copy.end_wait(waiter)->resp3);
  EXPECT_FALSE(copy.end_wait(waiter));
  EXPECT_FALSE(copy.waiter_of(id(kNow_ms, 1)));
}

TEST(AnswersTest, RejectsMalformedSettings) {
  Answers answers;
  answers.add(id(kNow_ms, 1), 7, false, ":1\r\n");
  std::string bytes;
  answers.append_settings(bytes, true);
  std::string_view rest = bytes;
  std::string_view name;
  std::string_view value;
  ASSERT_TRUE(take_bytes(rest, name) && take_bytes(rest, value));
  for (std::size_t size = 0; size < value.size(); ++size) {
    EXPECT_FALSE(Answers().restore_setting(name, value.substr(0, size))) << size;
  }
  EXPECT_FALSE(Answers().restore_setting("~once-x", value));
  EXPECT_FALSE(Answers().restore_setting("~once", "x"));
}

// Nodes at feature level 1 treat the stored replies as settings.
TEST(AnswersTest, IsPartOfTheSnapshotAndTheDigest) {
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
  store.answers().add(id(kNow_ms, 1), 7, false, ":1\r\n");
  EXPECT_NE(store.digest_of_rest({}, false), digest);
  Restorer restorer;
  ASSERT_TRUE(restorer.add(written()).ok());
  auto copy = restorer.finish();
  ASSERT_TRUE(copy.ok());
  EXPECT_EQ(reply_to((*copy)->answers(), id(kNow_ms, 1)), ":1\r\n");
  EXPECT_FALSE((*copy)->setting("~once"));
  EXPECT_GT(written().size(), without.size());
}

}  // namespace
}  // namespace redraft::store
