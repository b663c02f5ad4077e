// When the open batch closes (server/replica/group/pipeline.h), by arithmetic alone.

#include "server/replica/group/pipeline.h"

#include <gtest/gtest.h>

#include <string>

#include "server/commands/command.h"

namespace redraft {
namespace {

using replica::Batch;
using replica::CommandHeader;
using replica::Pipeline;

class PipelineTest : public ::testing::Test {
 protected:
  std::uint64_t add(const CommandHeader& header, std::span<const std::string_view> arguments) {
    return pipeline_.add(replica::kNoSession, header, arguments, replica::encoded_size(header, arguments));
  }
  void arrive(int commands) {
    static constexpr std::string_view kArguments[] = {"INCR", "n"};
    for (int i = 0; i < commands; ++i) add(CommandHeader{}, kArguments);
  }
  // Closes the open batch as the next entry of the log.
  void close(std::uint64_t now_us) {
    Batch batch = pipeline_.close({}, now_us);
    batch.index = ++last_;
    pipeline_.proposed(std::move(batch));
  }
  // Everything in the log is committed and applied.
  void commit(std::uint64_t now_us) {
    pipeline_.committed(last_, now_us);
    while (!pipeline_.in_flight().empty()) pipeline_.recycle(pipeline_.take_oldest());
  }
  // Until that is what a commit usually takes; nothing waits afterwards.
  void settle(std::uint64_t commit_us) {
    for (int i = 0; i < 200; ++i) {
      arrive(1);
      close(now_us_);
      commit(now_us_ += commit_us);
    }
  }

  void took(int commands, std::uint64_t ns) {
    for (int i = 0; i < commands; ++i) pipeline_.applied(CommandHeader{}.id, ns);
  }
  // Into how many entries so many commands go that come at once.
  int entries_for(int commands) {
    arrive(commands);
    int entries = 0;
    for (; !pipeline_.empty(); ++entries) close(now_us_);
    return entries;
  }

  Pipeline pipeline_;
  raft::LogIndex last_;
  std::uint64_t now_us_ = 1'000'000;
};

TEST_F(PipelineTest, ALoneCommandLeavesAtOnce) {
  EXPECT_FALSE(pipeline_.should_close(now_us_));
  arrive(1);
  EXPECT_TRUE(pipeline_.should_close(now_us_));
  settle(400);
  arrive(1);
  EXPECT_TRUE(pipeline_.should_close(now_us_)) << "as many as were answered last";
}

TEST_F(PipelineTest, ABatchWaitsForTheOneBeforeOrAMillisecond) {
  settle(400);
  arrive(1);
  close(now_us_);
  arrive(5);
  EXPECT_FALSE(pipeline_.should_close(now_us_ + 999));
  EXPECT_TRUE(pipeline_.should_close(now_us_ + 1000));
  EXPECT_EQ(pipeline_.close_at_us(), now_us_ + 1000);
}

TEST_F(PipelineTest, ABatchWaitsForThoseThatWereJustAnswered) {
  settle(400);
  arrive(20);
  close(now_us_);
  arrive(5);
  commit(now_us_ += 400);
  EXPECT_FALSE(pipeline_.should_close(now_us_)) << "20 and 5 are under way";
  arrive(19);
  EXPECT_FALSE(pipeline_.should_close(now_us_ + 100));
  arrive(1);
  EXPECT_TRUE(pipeline_.should_close(now_us_ + 100));
}

TEST_F(PipelineTest, ItsPatienceIsHalfOfWhatACommitTakes) {
  settle(400);
  arrive(20);
  close(now_us_);
  arrive(5);
  commit(now_us_ += 400);
  EXPECT_FALSE(pipeline_.should_close(now_us_ + 199));
  EXPECT_TRUE(pipeline_.should_close(now_us_ + 200));
  EXPECT_EQ(pipeline_.close_at_us(), now_us_ + 200);
}

TEST_F(PipelineTest, ItsPatienceIsAMillisecondWhereTheOthersAreFar) {
  settle(20'000);
  arrive(20);
  close(now_us_);
  arrive(5);
  EXPECT_TRUE(pipeline_.should_close(now_us_ + 1000));
  commit(now_us_ += 20'000);
  EXPECT_FALSE(pipeline_.should_close(now_us_ + 999));
  EXPECT_TRUE(pipeline_.should_close(now_us_ + 1000));
}

TEST_F(PipelineTest, AnEntryThatIsWantedForItsClockDoesNotWaitForCommands) {
  settle(400);
  arrive(20);
  close(now_us_);
  commit(now_us_ += 400);
  pipeline_.want_entry(replica::kNoSession);
  EXPECT_TRUE(pipeline_.should_close(now_us_));
}

TEST_F(PipelineTest, AFullBatchWaitsForNothing) {
  settle(400);
  arrive(1);
  close(now_us_);
  const std::string value(replica::kPayloadMax / 16 - 100, 'v');
  const std::string_view arguments[] = {"SET", "k", value};
  add(CommandHeader{}, arguments);
  EXPECT_FALSE(pipeline_.should_close(now_us_));
  arrive(8);
  EXPECT_TRUE(pipeline_.should_close(now_us_));
}

// They leave one after the other, as Raft has room, and no number is given twice.
TEST_F(PipelineTest, WhatHasNoRoomOpensTheNextBatch) {
  const std::string value(600'000, 'v');
  const std::string_view arguments[] = {"SET", "k", value};
  for (std::uint64_t number = 1; number <= 3; ++number) {
    EXPECT_EQ(add(CommandHeader{}, arguments), number);
  }
  EXPECT_GT(pipeline_.open_size(), 1'800'000U);
  for (std::uint64_t number = 1; number <= 3; ++number) {
    EXPECT_EQ(pipeline_.any_full(), number < 3);
    const Batch batch = pipeline_.close({}, now_us_);
    EXPECT_EQ(batch.number, number);
    EXPECT_EQ(batch.writers.size(), 1U);
    EXPECT_LE(batch.payload.size(), replica::kPayloadMax);
  }
  EXPECT_TRUE(pipeline_.empty());
  EXPECT_EQ(pipeline_.open_number(), 4U);
}

// 30,000 of them in one entry would keep everybody else waiting while it is applied.
TEST_F(PipelineTest, SmallCommandsDoNotGatherToTheLargestEntry) {
  const std::string_view arguments[] = {"SET", "key:000000000001", "value"};
  while (!pipeline_.any_full()) add(CommandHeader{}, arguments);
  EXPECT_LE(pipeline_.close({}, now_us_).payload.size(), replica::kPayloadMax / 16 + 100);
}

TEST_F(PipelineTest, SlowCommandsAreFewInAnEntry) {
  const std::string_view arguments[] = {"SUNIONSTORE", "a", "b"};
  const CommandHeader header{.id = commands::find_command(arguments)->id};
  const auto gather = [&] {
    while (!pipeline_.any_full()) add(header, arguments);
    const std::size_t count = pipeline_.close({}, now_us_).writers.size();
    static_cast<void>(pipeline_.close({}, now_us_));
    return count;
  };
  const std::size_t while_fast = gather();
  EXPECT_GT(while_fast, 1000U);
  for (int i = 0; i < 2; ++i) pipeline_.applied(header.id, 1'000'000);
  EXPECT_EQ(gather(), 5U);
  for (int i = 0; i < 200; ++i) pipeline_.applied(header.id, 1000);
  EXPECT_EQ(gather(), while_fast);
}

TEST_F(PipelineTest, OneCommandThatWasInterruptedSaysNothingOfTheNext) {
  for (int i = 0; i < 10; ++i) {
    took(1000, 1000);
    took(1, 10'000'000);
    EXPECT_EQ(entries_for(1000), 1);
  }
}

TEST_F(PipelineTest, SlowCommandsAmongFastOnesAreBelieved) {
  for (int i = 0; i < 2; ++i) {
    took(20, 1000);
    took(1, 10'000'000);
  }
  EXPECT_EQ(entries_for(100), 100);
}

// What they take shows only when they run: a few at first, and never more than a hundred.
TEST_F(PipelineTest, ScriptsAreAHundredInAnEntry) {
  const std::string_view arguments[] = {"EVAL", "return 1", "0"};
  const CommandHeader header{.id = commands::find_command(arguments)->id};
  const auto gather = [&] {
    while (!pipeline_.any_full()) add(header, arguments);
    const std::size_t count = pipeline_.close({}, now_us_).writers.size();
    static_cast<void>(pipeline_.close({}, now_us_));
    return count;
  };
  EXPECT_EQ(gather(), 5U);
  for (int i = 0; i < 200; ++i) pipeline_.applied(header.id, 1000);
  EXPECT_EQ(gather(), 100U);
}

}  // namespace
}  // namespace redraft
