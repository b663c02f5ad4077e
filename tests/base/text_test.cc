#include "base/text.h"

#include <gtest/gtest.h>

namespace redraft {
namespace {

using Parts = std::vector<std::string_view>;

TEST(Text, TakeUntilKeepsEmptyPartsAndEndsWithTheRest) {
  std::string_view text = "a; ; b;c";
  EXPECT_EQ(take_until(text, "; "), "a");
  EXPECT_EQ(take_until(text, "; "), "");
  EXPECT_EQ(take_until(text, "; "), "b;c");
  EXPECT_EQ(text, "");
}

TEST(Text, SplitLeavesOutEmptyParts) {
  EXPECT_EQ(split(" a  b\tc "), (Parts{"a", "b\tc"}));
  EXPECT_EQ(split("a,b", ","), (Parts{"a", "b"}));
  EXPECT_EQ(split(""), Parts{});
}

TEST(Text, TrimRemovesSpaceOnlyAtTheEnds) {
  EXPECT_EQ(trim("\t a b\r\n"), "a b");
  EXPECT_EQ(trim(" \n"), "");
  EXPECT_EQ(trim("\va"), "\va");
  EXPECT_EQ(trim("--a- ", [](char c) { return c == '-'; }), "a- ");
}

}  // namespace
}  // namespace redraft
