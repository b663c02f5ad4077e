#include "server/search/index/key_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <random>

#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

using ::testing::HasSubstr;

std::string keys_passing(const std::string& filter) {
  Rig rig("FILTER " + filter + " SCHEMA count AS n NUMERIC m NUMERIC t TEXT");
  rig.hset("a1", {{"count", "9"}, {"m", "10"}, {"t", "Go on"}, {"note", "x"}});
  rig.hset("a2", {{"count", "10"}, {"m", "9"}, {"note", ""}});
  rig.hset("b1", {{"t", "stop"}});
  return rig.keys("*");
}

TEST(IndexFilter, ChoosesHashes) {
  const Fields cases = {
      {"@n>9", "a2"},
      {"@count==9", "a1"},
      {"@n<@m", "a1"},
      {"@note!=''", "a1"},
      {"@n!=9", "a2"},
      {"!exists(@n)||@n%2==0", "a2 b1"},
      {"@n==9||@nothing==1", "a1"},
      {"startswith(@t,'G')", "a1"},
      {"startswith(@__key,'a')", "a1 a2"},
      {"0", ""},
      {"substr(@__key,0,-1)=='a'", "a1 a2"},
      {"!@n==9", "a2 b1"},
      {"strlen(@t)>4||@m==9", "a1 a2"},
  };
  for (const auto& [filter, keys] : cases) EXPECT_EQ(keys_passing(filter), keys) << filter;
}

TEST(IndexFilter, ChoosesJsonDocuments) {
  Rig rig("ON JSON FILTER @n>1&&@$.kind=='book'&&!exists(@other) SCHEMA $.n AS n NUMERIC");
  rig.set_json("a", R"({"n":2,"kind":"book","other":1})");
  rig.set_json("b", R"({"n":1,"kind":"book"})");
  rig.set_json("c", R"({"n":2,"kind":null})");
  rig.set_json("d", R"({"n":"unsuitable"})");
  EXPECT_EQ(rig.keys("*"), "a");
  EXPECT_THAT(flat(rig.run({"FT.INFO", "idx"})), HasSubstr("hash_indexing_failures 0"));
}

TEST(IndexFilter, FollowsTheExpiryOfFields) {
  Rig rig("FILTER exists(@on)&&!exists(@off) SCHEMA t TAG");
  rig.hset("a", {{"t", "x"}, {"on", "1"}});
  rig.hset("b", {{"t", "x"}, {"on", "1"}, {"off", "1"}});
  rig.expire_field_at("a", "on", 2000);
  rig.expire_field_at("b", "off", 2000);
  for (const std::uint64_t clock : {1999u, 2001u, 1999u}) {
    rig.read_ms = clock;
    EXPECT_EQ(rig.keys("*"), clock < 2000 ? "a" : "b") << clock;
  }
  rig.apply_clock(3000);
  rig.free_expired();
  EXPECT_EQ(rig.keys("@t:{x}"), "b");
}

TEST(IndexFilter, AgreesWithAModelWhileKeysChange) {
  std::mt19937 random(38);
  Rig rig("FILTER @n%3==0&&@g!='x' SCORE_FIELD n SCHEMA g TAG", 2);
  std::map<std::string, bool> passes;
  for (int round = 0; round < 300; ++round) {
    const std::string key(1, static_cast<char>('a' + random() % 12));
    const auto number = random() % 6;
    const std::string tag(1, "xyz"[random() % 3]);
    const bool removes = random() % 5 == 0;
    removes ? rig.remove(key) : rig.hset(key, {{"n", std::to_string(number)}, {"g", tag}});
    passes[key] = !removes && number % 3 == 0 && tag != "x";
    std::string expected;
    for (const auto& [name, is_in] : passes) {
      if (is_in) expected.append(expected.empty() ? "" : " ").append(name);
    }
    ASSERT_EQ(rig.keys(round % 2 == 0 ? "*" : "@g:{x|y|z}", "LIMIT 0 20"), expected) << round;
  }
}

TEST(IndexFilter, CountsAKeyThatNeedsTooMuchWorkAsAFailure) {
  std::string filter = "strlen(@a)";
  for (int i = 0; i < 100; ++i) filter += "+strlen(@a)";
  Rig rig("FILTER " + filter + " SCHEMA t TAG");
  rig.hset("large", {{"a", std::string(1'000'000, 'x')}});
  rig.hset("small", {{"a", "x"}});
  EXPECT_EQ(rig.keys("*"), "small");
  EXPECT_THAT(flat(rig.run({"FT.INFO", "idx"})), HasSubstr("Too much work for the FILTER"));
}

TEST(IndexFilter, IsCheckedByCreate) {
  std::string many = "1";
  for (std::size_t i = 0; i <= kFilterPropertiesMax; ++i) many.append("+@p").append(std::to_string(i));
  const Fields cases = {
      {"", "Syntax error"},
      {"@a==", "Syntax error"},
      {"nothing(@a)", "Unknown function"},
      {"log(@a)>1", "`log` in the FILTER of FT.CREATE is not supported"},
      {"@a^2>1", "`^` in the FILTER"},
      {"@$\\[>1", "Invalid JSONPath"},
      {many, "64 properties"},
      {std::string(kFilterBytesMax + 1, '1'), "16384 bytes"},
      {std::string(1000, '('), "nested deeper"},
  };
  for (const auto& [filter, error] : cases) {
    const Words words = {"FT.CREATE", "i", "ON", "JSON", "FILTER", filter, "SCHEMA", "$.t", "TAG"};
    const Result<Definition> definition = parse_create(views_of(words));
    ASSERT_FALSE(definition.ok()) << filter;
    EXPECT_THAT(definition.error().message, HasSubstr(error));
  }
}

TEST(ScoreField, WeighsEachKey) {
  Rig rig("SCORE 0.5 SCORE_FIELD rank SCHEMA t TEXT n NUMERIC");
  rig.hset("a", {{"t", "fox"}, {"rank", "0.25"}});
  rig.hset("b", {{"t", "fox"}});
  rig.hset("c", {{"t", "fox"}, {"rank", "3"}});
  rig.hset("d", {{"t", "fox"}, {"rank", "inf"}});
  rig.hset("e", {{"t", "fox"}, {"rank", "1"}, {"n", "unsuitable"}});
  EXPECT_EQ(rig.search("fox", "NOCONTENT WITHSCORES SCORER DOCSCORE"), "[4 c 3 b 0.5 d 0.5 a 0.25]");
  rig.hset("a", {{"rank", "0.75"}});
  rig.remove("c");
  EXPECT_EQ(rig.search("fox", "NOCONTENT"), "[3 a b d]");
  EXPECT_THAT(flat(rig.run({"FT.INFO", "idx"})), HasSubstr("default_score 0.5 score_field rank"));

  Rig json("ON JSON SCORE_FIELD $.rank SCHEMA $.t AS t TEXT");
  json.set_json("a", R"({"t":"fox","rank":0.125})");
  EXPECT_EQ(json.search("*", "NOCONTENT WITHSCORES"), "[1 a 0.125]");
}

}  // namespace
}  // namespace redraft::search::testing
