#include "server/commands/glob.h"

#include <gtest/gtest.h>

#include <string>

namespace redraft::commands {
namespace {

bool matches(std::string_view pattern, std::string_view text, bool ignore_case = false) {
  store::Steps unserved(nullptr);
  return glob_matches(pattern, text, unserved, ignore_case);
}

struct GlobCase {
  const char* pattern;
  const char* text;
  bool matches;
};

// redis.io/commands/keys, and the corners of redis/redis:src/util.c.
TEST(Glob, MatchesAsRedisDoes) {
  const GlobCase cases[] = {
      {"h?llo", "hello", true},
      {"h?llo", "hllo", false},
      {"h*llo", "hllo", true},
      {"h*llo", "heeeello", true},
      {"h[ae]llo", "hello", true},
      {"h[ae]llo", "hillo", false},
      {"h[^e]llo", "hallo", true},
      {"h[^e]llo", "hello", false},
      {"h[a-b]llo", "hbllo", true},
      {"h[b-a]llo", "hallo", true},
      {"h[a-b]llo", "hcllo", false},
      {"h\\*llo", "h*llo", true},
      {"h\\*llo", "hello", false},
      {"h[\\]]llo", "h]llo", true},
      {"a*", "a", true},
      {"a**b*", "aXb", true},
      {"*a*b*c", "xxaxxbxxc", true},
      {"*a*b*c", "xxaxxbxxcx", false},
      {"*ab", "aab", true},
      {"[a", "a", true},  // a class without its end
      {"[", "a", false},
      {"[^", "a", true},
      {"a\\", "a\\", true},
      {"", "", true},
      {"", "a", false},
      {"a", "", false},
      {"*", "", false},  // callers for whom a star means everything say so themselves
      {"?", "", false},
      {"abc", "ab", false},
      {"ab", "abc", false},
      {"[\x80-\xff]", "\xc3", true},
  };
  for (const GlobCase& c : cases) EXPECT_EQ(matches(c.pattern, c.text), c.matches) << c.pattern << " on " << c.text;
}

TEST(Glob, IgnoresCaseWhereAsked) {
  EXPECT_TRUE(matches("FoO*[A-C]", "foobarb", true));
  EXPECT_FALSE(matches("FoO*", "foo", false));
}

// CVE-2022-36021: backtracking at every star would take longer than the test may.
TEST(Glob, ManyStarsAreNotExponential) {
  std::string pattern;
  for (int i = 0; i < 50; ++i) pattern += "a*";
  pattern += "b";
  EXPECT_FALSE(matches(pattern, std::string(10000, 'a')));
}

TEST(Glob, OnlyRunsOfStarsBeforeAnotherElementCountTowardsTheLimit) {
  const auto too_many = [](std::string_view piece, int count) {
    std::string pattern;
    for (int i = 0; i < count; ++i) pattern += piece;
    store::Steps unserved(nullptr);
    return glob_has_too_many_stars(pattern + "*", unserved);
  };
  EXPECT_FALSE(too_many("**?", 1000));
  EXPECT_TRUE(too_many("*?", 1001));
  EXPECT_FALSE(too_many("[*]\\*a", 2000));
}

}  // namespace
}  // namespace redraft::commands
