#include "server/replica/group/read_marks.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

namespace redraft::replica {
namespace {

using Sessions = std::vector<SessionId>;

Sessions passed_at(ReadMarks& marks, std::uint64_t applied) {
  Sessions sessions;
  while (const auto reader = marks.take_passed(raft::LogIndex{applied})) sessions.push_back(reader->session);
  return sessions;
}

TEST(ReadMarks, TheConfirmationMayArriveBeforeOrAfterTheMark) {
  ReadMarks marks;
  marks.add(7, {.session = 1});
  EXPECT_EQ(passed_at(marks, 9), Sessions{});
  marks.confirm(7, raft::LogIndex{5});
  marks.add(7, {.session = 2});
  EXPECT_EQ(passed_at(marks, 9), (Sessions{1, 2}));
  EXPECT_EQ(passed_at(marks, 9), Sessions{});
}

TEST(ReadMarks, AReaderWaitsUntilTheIndexIsApplied) {
  ReadMarks marks;
  marks.confirm(7, raft::LogIndex{5});
  marks.add(7, {.session = 1, .last_request = 3});
  EXPECT_FALSE(marks.take_passed(raft::LogIndex{4}));
  EXPECT_EQ(marks.take_passed(raft::LogIndex{5}).value().last_request, 3U);
}

TEST(ReadMarks, AConfirmationPassesNoOtherMark) {
  ReadMarks marks;
  marks.add(6, {.session = 1});
  marks.confirm(7, raft::LogIndex{5});
  marks.add(8, {.session = 2});
  EXPECT_EQ(passed_at(marks, 9), Sessions{});
}

TEST(ReadMarks, UnconfirmedMarksAndUnusedConfirmationsAreForgotten) {
  ReadMarks marks;
  marks.add(1, {.session = 1});
  marks.confirm(2, raft::LogIndex{5});
  for (std::uint64_t mark = 3; mark < 3 + ReadMarks::kSizeMax; ++mark) marks.confirm(mark, raft::LogIndex{5});
  marks.confirm(1, raft::LogIndex{5});
  marks.add(2, {.session = 2});
  marks.add(ReadMarks::kSizeMax, {.session = 3});
  EXPECT_EQ(passed_at(marks, 9), Sessions{3});
}

TEST(ReadMarks, ARepeatedMarkKeepsABoundedNumberOfReaders) {
  ReadMarks marks;
  for (std::size_t i = 0; i < 3 * ReadMarks::kSizeMax; ++i) marks.add(7, {.session = 1});
  marks.confirm(7, raft::LogIndex{5});
  for (std::size_t i = 0; i < 3 * ReadMarks::kSizeMax; ++i) marks.add(7, {.session = 1});
  EXPECT_EQ(passed_at(marks, 9).size(), ReadMarks::kSizeMax);
}

}  // namespace
}  // namespace redraft::replica
