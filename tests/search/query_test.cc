#include "server/search/query/query.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>

#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

using ::testing::HasSubstr;

class QueryTest : public ::testing::Test {
 protected:
  QueryTest() {
    rig.hset("a", {{"t", "Hello, running World"}, {"g", "New York, a-b"}, {"n", "1"}, {"p", "13.4,52.5"}});
    rig.hset("b", {{"t", "world of hello"}, {"u", "running"}, {"g", "x|y,"}, {"n", "2.5"}, {"p", "179.99,0"}});
    rig.hset("c", {{"t", "goodbye moon “ÜBER” x\\-ray snake_case"}, {"m.c", "Up"}, {"n", "-inf"}});
    rig.hset("d", {{"t", ""}, {"u", "hello big wide world"}, {"m.c", "up"}, {"v", blob_of({1, 2})}});
  }

  void expect_keys(const Fields& cases, std::string_view options = "") {
    for (const auto& [query, keys] : cases) EXPECT_EQ(rig.keys(query, options), keys) << query;
  }

  Rig rig{
      "SCHEMA t TEXT INDEXEMPTY u TEXT NOSTEM g TAG INDEXEMPTY INDEXMISSING m.c TAG CASESENSITIVE n NUMERIC p GEO "
      "v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"};
};

TEST_F(QueryTest, MatchesWords) {
  expect_keys({{"*", "a b c d"}, {"HELLO", "a b d"},  {"@t:hello", "a b"},   {"@t|u:(big | moon)", "c d"},
               {"runs", "a"},    {"running", "a b"},  {"\"runs\"", ""},      {"the", ""},
               {"", ""},         {"the moon", "c"},   {"über", "c"},         {"x\\-ray", "c"},
               {"ray", ""},      {"snake", ""},       {"goodbye-moon", "c"}, {"hello ~moon", "a b d"},
               {"@t:\"\"", "d"}, {"goo*", "c"},       {"*bye", "c"},         {"*ake_c*", "c"},
               {"w'?ber'", "c"}, {"\"w'm*n'\"", "c"}, {"%mon%", "c"},        {"%uber%", "c"},
               {"%mn%", ""},     {"%%mn%%", "c"}});
  expect_keys({{"runs", ""}}, "VERBATIM");
  expect_keys({{"hello", "d"}, {"@t|u:hello", "d"}}, "INFIELDS 1 u");
  expect_keys({{"hello", "b"}}, "INKEYS 3 b c nothing");
  expect_keys({{"$w", "c"}, {"@t:$p*", "c"}}, "PARAMS 4 w MOON p good");
}

TEST_F(QueryTest, MatchesPhrases) {
  expect_keys({{"\"hello world\"", ""},
               {"\"world of hello\"", "b"},
               {"'running world'", "a"},
               {"\"hello running\"", "a"},
               {"(hello world)=>{$slop: 0}", "b"},
               {"(hello world) => { $slop: 1; $inorder: true; }", "a"}});
  expect_keys({{"hello world", "a d"}}, "SLOP 2 INORDER");
}

TEST_F(QueryTest, CountsSlopAcrossFields) {
  expect_keys(
      {{"\"hello running\"", "a"}, {"(world running)=>{$slop: 1}", "a"}, {"(world running)=>{$slop: 2}", "a b"}});
  Rig json("ON JSON SCHEMA $.a AS a TEXT $.n AS n NUMERIC $.b AS b TEXT $.c AS c TEXT");
  json.set_json("k", R"({"a":["one","two"],"n":[1,2,3],"c":"three"})");
  EXPECT_EQ(json.keys("two three", "SLOP 1 INORDER"), "k");
  EXPECT_EQ(json.keys("three two", "SLOP 1 INORDER"), "");
  EXPECT_EQ(json.keys("one three", "SLOP 99"), "");
}

TEST_F(QueryTest, BindsOperatorsByDialect) {
  expect_keys({{"@u:running hel*", ""}, {"-hello wor*", "c"}, {"(-hello) goo*", "c"}});
  expect_keys(
      {{"moon|hello @n:[1 1]", "a c"}, {"big|moon|hello @n:[1 1]", "a"}, {"big|moon|hello @n:[1 1]|wide", "a d"}});
  expect_keys({{"-hello moon", "c"}, {"@u:running hello", "b"}, {"big wide | \"goodbye\" moon", "c d"}});
  expect_keys({{"-hello moon", "a b c d"},
               {"@u:running hello", ""},
               {"big wide | \"goodbye\" moon", "c"},
               {"@t:'hello running'", "a"},
               {"@u:big|moon", "d"},
               {"(*) (@g:{a\\-b})", "a"},
               {"( (@n:[1 1]) | (-@t:hello) )", "a c d"},
               {"@nothing:{x} moon", "c"},
               {"-@g:{a\\-b} @n:[1 9]", "b c d"},
               {"@u:big | @t:moon", "d"},
               {"@u:big the moon", ""},
               {"@u:running the hello", "b"},
               {"@nothing:{x} | @g:word | @t:[1 2]", ""}},
              "DIALECT 1");
}

TEST_F(QueryTest, MatchesTagsNumbersAndPoints) {
  expect_keys({{"@g:{ new york }", "a"},
               {"@g:{NEW\\ YORK | x\\|y}", "a b"},
               {"@g:{\"x|y\"}", "b"},
               {"@g:{'x|y' | 'new y'*}", "a b"},
               {"@g:{'x | it's}", ""},
               {"@g:{a-b} @g:{new*}", "a"},
               {"@g:({*york}|{x*})", "a b"},
               {"@g:{\"\"}", "b"},
               {"ismissing(@g)", "c d"},
               {"@m.c:{Up}", "c"},
               {"@m\\.c:{up}", "d"},
               {"@n:[1 2.5]", "a b"},
               {"@n:[(1 +inf]", "b"},
               {"@n:[-inf (1]", "c"},
               {"@n:[(-inf inf]", "a b"},
               {"@n:[3 1]", ""},
               {"@n:[1]", "a"},
               {"@n>=1", "a b"},
               {"@n != 1", "b c d"},
               {"@p:[13.41 52.5 1 km]", "a"},
               {"@p:[13.41,52.5,1,km] % helo %", "a"},
               {"@p:[13.41 52.5 600 m]", ""},
               {"@p:[-179.99 0 2 mi]", "b"},
               {"@p:[0 0 30000 km]", "a b"}});
  expect_keys({{"@g:{$g} @n:[$n $n]", "b"}, {"@n:[-$n 1]", "a"}}, "PARAMS 4 g X|Y n 2.5");
  expect_keys({{"*", "b"}}, "FILTER n (1 inf");
  expect_keys({{"hello", "a"}}, "GEOFILTER p 13 52 100 km");
}

TEST_F(QueryTest, NamesWhatIsWrong) {
  const Fields cases = {
      {"(hello", "Syntax error at offset 6"},
      {"hello | ", "Syntax error"},
      {"a @nothing:{x}", "Unknown field at offset 2 near nothing"},
      {"@t:{x}", "Expected a TAG field"},
      {"@g:x", "Expected a TEXT field"},
      {"@g:{}", "Syntax error"},
      {"@n:[1 x]", "expected a number"},
      {"@p:[0 89 1 km]", "lat/lon"},
      {"@u:\"\"", "INDEXEMPTY"},
      {"ismissing(@n)", "INDEXMISSING"},
      {"$other", "No such parameter `other`"},
      {"moon=>{$colour: red}", "Invalid attribute `colour`"},
      {"*=>[KNN 1 @v $short]", "blob size (1) does not match index's expected size (8)"},
      {"*=>[KNN 1 @n $v]", "Expected a VECTOR field"},
      {"*=>[KNN 1 @v $v AS n]", "already exists in schema"},
      {"*=>[KNN 1000001 @v $v]", "KNN exceeds the limit"},
      {std::string(100'000, '('), "levels of nesting"},
      {std::string(100'000, '-'), "levels of nesting"},
      {std::string(kQueryBytesMax + 1, 'x'), "the query exceeds the limit"},
      {"%" + std::string(2000, 'x') + "%", "a fuzzy word exceeds"},
  };
  const Words parameters = {"PARAMS", "4", "short", "x", "v", blob_of({0, 0})};
  for (const auto& [query, error] : cases) EXPECT_THAT(rig.keys(query, "", parameters), HasSubstr(error));
  std::string many;
  for (std::size_t i = 0; i <= kQueryClausesMax; ++i) many += "x ";
  EXPECT_THAT(rig.keys(many), HasSubstr("4096 clauses"));
  EXPECT_EQ(rig.keys("*", "HIGHLIGHT"), "ERR HIGHLIGHT is not supported");
  EXPECT_EQ(rig.keys("*", "SORTBY other"), "Property `other` not loaded nor in schema");
  EXPECT_THAT(rig.keys("*", "LIMIT 0 1000001"), HasSubstr("LIMIT exceeds"));
}

TEST(Scores, FollowTheFormulas) {
  Rig rig("SCHEMA t TEXT WEIGHT 2 u TEXT");
  rig.hset("a", {{"t", "red red fox"}});
  rig.hset("b", {{"u", "red blue blue blue dog"}});
  rig.hset("c", {{"u", "cat"}});
  const auto scores = [&](const std::string& query, const std::string& scorer) {
    const resp::Reply reply = rig.run({"FT.SEARCH", "idx", query, "NOCONTENT", "WITHSCORES", "SCORER", scorer});
    std::vector<double> numbers;
    for (std::size_t i = 2; i < reply.elements.size(); i += 2) numbers.push_back(std::stod(reply.elements[i].text));
    return numbers;
  };
  const auto near = [](double first, double second) {
    return ::testing::ElementsAre(::testing::DoubleNear(first, 1e-9), ::testing::DoubleNear(second, 1e-9));
  };
  const double rarity = std::log(1 + 1.5 / 2.5);
  EXPECT_THAT(scores("red", "BM25STD"), near(rarity * 4 * 2.2 / (4 + 1.2 * (0.25 + 0.75 * 6 / 4)),
                                             rarity * 2.2 / (1 + 1.2 * (0.25 + 0.75 * 5 / 4))));
  const std::vector<double> plain = scores("red", "BM25STD");
  EXPECT_THAT(scores("red", "BM25STD.TANH"), near(std::tanh(plain.at(0) / 4), std::tanh(plain.at(1) / 4)));
  EXPECT_THAT(scores("red", "TFIDF"), near(1, 1.0 / 3));
  EXPECT_THAT(scores("red=>{$weight: 3}", "DISMAX"), near(12, 3));
  EXPECT_EQ(rig.search("red ~dog", "NOCONTENT"), "[2 b a]");
}

TEST(Vamana, IsAnExactScanThatKeepsItsParameters) {
  Rig rig("SCHEMA v VECTOR SVS-VAMANA 10 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 COMPRESSION leanvec4x8 REDUCE 1");
  rig.hset("a", {{"v", blob_of({1, 1})}});
  rig.hset("b", {{"v", blob_of({1, 1.001F})}});
  EXPECT_EQ(rig.keys("*=>[KNN 1 @v $v USE_SEARCH_HISTORY ON]", "PARAMS 2 v", {blob_of({1, 2})}), "b");
  EXPECT_THAT(flat(rig.run({"FT.INFO", "idx"})),
              HasSubstr("graph_max_degree 32 construction_window_size 200 compression LeanVec4x8 reduce 1"));
}

TEST(Languages, ChooseStemsAndStopWords) {
  Rig rig("LANGUAGE german STOPWORDS 1 DIE SCHEMA t TEXT");
  rig.hset("a", {{"t", "the Häuser"}});
  EXPECT_EQ(rig.keys("die haus the"), "a");
  EXPECT_EQ(rig.keys("die haus", "NOSTOPWORDS"), "");
}

}  // namespace
}  // namespace redraft::search::testing
