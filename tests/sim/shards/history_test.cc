// The checker of sharded histories accepts what is legal, and names the rule that an illegal history breaks.

#include "tests/sim/shards/history.h"

#include <gtest/gtest.h>

namespace redraft::sim::shards {
namespace {

class ShardHistory : public ::testing::Test {
 protected:
  Request& ran(std::uint64_t begin_us, std::uint64_t end_us, Command command, std::string reply) {
    return history_.requests.emplace_back(Request{.commands = {std::move(command)},
                                                  .begin_us = begin_us,
                                                  .end_us = end_us,
                                                  .fate = Fate::kDone,
                                                  .replies = {std::move(reply)}});
  }
  void sent(std::uint64_t begin_us, Command command, Fate fate) {
    history_.requests.push_back({.commands = {std::move(command)}, .begin_us = begin_us, .fate = fate});
  }
  // Returns the broken rule, or an empty string.
  [[nodiscard]] std::string broken() const {
    const std::string verdict = history_.check().value_or("");
    return verdict.substr(0, verdict.find(':'));
  }

  static constexpr std::string_view kNoOrder = "the replies fit no serial order";
  GroupHistory history_{.keys = {"a", "b", "c", "d"}};
};

TEST_F(ShardHistory, AWriteIsSeenWholeOrNotAtAll) {
  ran(1, 10, {"MSET", "a", "1", "b", "2"}, "OK");
  ran(2, 9, {"MGET", "a", "b"}, "[1 2]");
  ran(3, 8, {"MGET", "a", "b"}, "[nil nil]");
  EXPECT_EQ(broken(), "");
  ran(4, 7, {"MGET", "a", "b"}, "[1 nil]");
  EXPECT_EQ(broken(), kNoOrder);
}

TEST_F(ShardHistory, RealTimeOrdersReadsOfDifferentKeys) {
  ran(1, 10, {"MSET", "a", "1", "b", "2"}, "OK");
  ran(2, 3, {"GET", "a"}, "1");
  ran(4, 5, {"GET", "b"}, "nil");
  EXPECT_EQ(broken(), kNoOrder);
}

TEST_F(ShardHistory, APipelineKeepsItsOrder) {
  ran(1, 2, {"SET", "a", "1"}, "OK");
  Request& read = ran(1, 2, {"GET", "a"}, "nil");
  EXPECT_EQ(broken(), "");
  read.after = 0;
  EXPECT_EQ(broken(), kNoOrder);
}

TEST_F(ShardHistory, AWriteInDoubtRunsAtMostOnceAtAnyLaterTime) {
  sent(1, {"RPUSH", "a", "x"}, Fate::kUnknown);
  ran(2, 3, {"LPOP", "a"}, "nil");
  EXPECT_EQ(broken(), "");
  ran(4, 5, {"LPOP", "a"}, "x");
  EXPECT_EQ(broken(), "");
  ran(6, 7, {"LPOP", "a"}, "x");
  EXPECT_EQ(broken(), kNoOrder);
}

TEST_F(ShardHistory, ARefusedWriteNeverRuns) {
  sent(1, {"SET", "a", "1"}, Fate::kRefused);
  ran(2, 3, {"GET", "a"}, "1");
  EXPECT_EQ(broken(), kNoOrder);
}

TEST_F(ShardHistory, OnlyConcurrentWritesShareAToken) {
  ran(1, 3, {"SET", "a", "1"}, "OK").token = 7;
  ran(2, 4, {"SET", "a", "2"}, "OK").token = 7;
  ran(5, 6, {"SET", "b", "3"}, "OK").token = 2;
  EXPECT_EQ(broken(), "");
  ran(7, 8, {"RENAME", "b", "a"}, "OK").token = 7;
  EXPECT_EQ(broken(), "a key's fencing tokens do not grow");
}

TEST_F(ShardHistory, AKeyNeitherExpiresEarlyNorReturns) {
  ran(1, 2, {"SET", "a", "1", "PX", "1"}, "OK").may_expire_us = 1'000;
  ran(3, 4, {"RENAME", "a", "b"}, "OK");
  Request& read = ran(5, 999, {"GET", "b"}, "nil");
  EXPECT_EQ(broken(), "a key has expired early");
  read.end_us = 1'000;
  EXPECT_EQ(broken(), "");
  ran(1'001, 1'002, {"GET", "b"}, "1");
  EXPECT_EQ(broken(), kNoOrder);
}

TEST_F(ShardHistory, AChangeAfterWatchAbortsTheTransaction) {
  ran(1, 2, {"WATCH", "a", "b"}, "OK").form = Request::Form::kWatch;
  ran(3, 6, {"SET", "b", "1"}, "OK");
  ran(5, 7, {"SET", "a", "2"}, "OK").watched = true;
  EXPECT_EQ(broken(), "");
  history_.requests[1].end_us = 4;
  EXPECT_EQ(broken(), "EXEC has run although a watched key had changed");
}

TEST_F(ShardHistory, ATransactionThatHasTimedOutKeepsItsOwnWatch) {
  ran(1, 2, {"WATCH", "a"}, "OK").form = Request::Form::kWatch;
  sent(3, {"SET", "a", "1"}, Fate::kUnknown);
  history_.requests.back().watched = true;
  ran(4, 5, {"WATCH", "a"}, "OK").form = Request::Form::kWatch;
  ran(6, 7, {"GET", "a"}, "nil").watched = true;
  ran(8, 9, {"GET", "a"}, "1");
  EXPECT_EQ(broken(), "");
}

}  // namespace
}  // namespace redraft::sim::shards
