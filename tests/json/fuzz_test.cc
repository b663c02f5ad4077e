#include <gtest/gtest.h>

#include <array>

#include "server/json/quick_check.h"
#include "tests/json/fuzz_bodies.h"
#include "tests/json/mutate.h"

namespace redraft::json {
namespace {

TEST(JsonFuzz, MutatedTexts) {
  const std::string seed =
      R"({"a":[1,-0,2.50,1e3,18446744073709551616,true,null], "\u0061":{"b":"\ud83d\ude00\/é\n"}})";
  Random random(1);
  int accepted = 0;
  for (int i = 0; i < 20000; ++i) accepted += fuzz_text(mutated(seed, "{}[],:\"\\ 019.e-u", random)) ? 1 : 0;
  EXPECT_GT(accepted, 1000);
}

TEST(JsonFuzz, MutatedCanonicalTexts) {
  const std::string seed =
      R"({"a":[0,-1,0.00001,12345678901234.5,123456789012345678,true,false,null,[],{}],"a1":{"a":"é\n","aa":{"":1},)"
      R"("a long name of 1":"\\","a long name of 11":-0.0}})";
  ASSERT_EQ(quick_check(seed), 3u);
  Random random(3);
  int accepted = 0;
  for (int i = 0; i < 30000; ++i) {
    const std::string text = mutated(seed, "{}[],:\"\\019.e-a", random);
    fuzz_text(text);
    accepted += quick_check(text) ? 1 : 0;
  }
  EXPECT_GT(accepted, 1000);
}

TEST(JsonFuzz, MutatedPaths) {
  const std::array<std::string, 4> seeds{R"($..a[?(@.a>=3&&!(@.s=~"(?i)x{2,}[a-z]")||$.b["c d"]!=null)].b[0,-1,1:3:2])",
                                         "$.a[?(@.s=~@.p)]..*", "a[0]['b']", "$..[-2:,'a',*]"};
  Random random(2);
  int accepted = 0;
  for (std::size_t i = 0; i < 6000; ++i) {
    accepted += fuzz_path(mutated(seeds[i % seeds.size()], "$@.[]()*?,:'\"\\!=<&|~{}-19", random)) ? 1 : 0;
  }
  EXPECT_GT(accepted, 500);
}

}  // namespace
}  // namespace redraft::json
