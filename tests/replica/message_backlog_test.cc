// Tests MessageBacklog against a list of all messages, and MessageCursor against a subscriber whose stream is cut.

#include "server/replica/subscribers/message_backlog.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"

namespace redraft::replica {
namespace {

struct Added {
  MessagePosition position;
  std::uint64_t clock_ms = 0;
  std::string text;

  friend bool operator==(const Added&, const Added&) = default;
};

Added add(MessageBacklog& backlog, std::uint64_t index, bool is_event, const std::string& text = "text") {
  LoggedMessage message{.position = {.index = index}, .clock_ms = 10 * index, .channel = "news", .text = text};
  backlog.add(message, is_event);
  return {message.position, message.clock_ms, text};
}

std::vector<Added> read_from(const MessageBacklog& backlog, const MessagePosition& from) {
  std::vector<Added> found;
  backlog.read(from, [&](const LoggedMessage& message) {
    found.push_back({message.position, message.clock_ms, std::string(message.text)});
    return true;
  });
  return found;
}

TEST(MessageBacklog, HasEveryMessageFromEachPositionThatItReaches) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    MessageBacklog backlog;
    backlog.reset(0);
    std::vector<Added> all;
    for (std::uint64_t index = 1; index <= 200; index += random.below(2U)) {
      if (all.empty() || random.below(100U) == 0) backlog.set_limit(random.below(100'000U));
      const std::size_t size = random.below(50U) == 0 ? random.below(50'000U) : random.below(200U);
      const auto letter = static_cast<char>('a' + random.below(26U));
      all.push_back(add(backlog, index, random.below(2U) == 0, std::string(size, letter)));
      ASSERT_LE(backlog.bytes(), backlog.limit());
      const auto from =
          all.end() - static_cast<std::ptrdiff_t>(1 + random.below(std::min<std::size_t>(all.size(), 40)));
      const bool has_all = read_from(backlog, from->position) == std::vector(from, all.end());
      ASSERT_EQ(backlog.reaches(from->position), has_all);
      const auto first_then = std::ranges::lower_bound(all, from->clock_ms, {}, &Added::clock_ms);
      ASSERT_TRUE(backlog.reaches(backlog.first_since(from->clock_ms)));
      ASSERT_EQ(backlog.reaches_time(from->clock_ms), backlog.reaches(first_then->position));
      if (!backlog.reaches(first_then->position)) continue;
      ASSERT_EQ(read_from(backlog, backlog.first_since(from->clock_ms)), std::vector(first_then, all.end()));
    }
  }
}

TEST(MessageBacklog, KeyspaceEventsDoNotShiftPublishedMessages) {
  MessageBacklog with_events;
  MessageBacklog without;
  for (int i = 0; i < 3; ++i) {
    add(with_events, 7, true);
    EXPECT_EQ(add(with_events, 7, false).position, add(without, 7, false).position);
  }
}

TEST(MessageBacklog, ReachesNothingBeforeASnapshotOrALoss) {
  MessageBacklog backlog;
  backlog.set_limit(1 << 20);
  backlog.reset(7);
  EXPECT_FALSE(backlog.reaches(MessagePosition::after_entry(6)));
  EXPECT_TRUE(backlog.reaches(MessagePosition::after_entry(7)));
  backlog.add_lost(8);
  EXPECT_FALSE(backlog.reaches(MessagePosition::after_entry(7)));
  EXPECT_TRUE(backlog.reaches(add(backlog, 8, false).position));
}

TEST(MessageCursor, SkipsExactlyTheCopiesThatTheProxyHas) {
  const MessagePosition cut{5, 2, 0};
  MessageCursor cursor{.sent = {cut, 2}};
  EXPECT_FALSE(cursor.takes({5, 1, 0}));
  EXPECT_FALSE(cursor.takes(cut));
  EXPECT_FALSE(cursor.takes(cut));
  EXPECT_TRUE(cursor.takes(cut));
  EXPECT_TRUE(cursor.takes(cut.next()));
  EXPECT_FALSE(cursor.advance_to(cut));
}

TEST(MessagePosition, SurvivesItsLine) {
  for (const MessagePosition& position : {MessagePosition{1, 0, 0}, MessagePosition{UINT64_MAX, 20, 300}}) {
    EXPECT_EQ(protocol::parse_position(protocol::encode_position(position)), position);
  }
  EXPECT_EQ(protocol::encode_position({74, 1, 0}), "@74 1 0\r\n");
}

}  // namespace
}  // namespace redraft::replica
