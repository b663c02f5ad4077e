#include "server/search/scan/explain.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

std::string explained(const std::string& query, std::string_view options = "",
                      const std::string& more_fields = "u TEXT") {
  const Words create = split(
      "FT.CREATE i SCHEMA t TEXT g TAG INDEXMISSING n NUMERIC p GEO "
      "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 " +
      more_fields);
  const Words command = {"FT.EXPLAIN", "i", query, "DIALECT", "2", "PARAMS", "2", "v", blob_of({1})};
  const Result<std::string> text =
      explain_search(*parse_create(views_of(create)), views_of(joined(command, split(options))));
  return text ? *text : text.error().message;
}

std::string on_one_line(std::string_view text) {
  std::string line;
  for (const char c : text) {
    if (c != ' ' || !line.ends_with(' ')) line.push_back(c == '\n' ? ' ' : c);
  }
  return line;
}

TEST(Explain, IndentsTheTree) {
  EXPECT_EQ(explained("-running @g:{b|a}"),
            "INTERSECT {\n  NOT {\n    UNION {\n      running\n      +run(expanded)\n    }\n  }\n"
            "  TAG:@g {\n    a\n    b\n  }\n}\n");
}

TEST(Explain, ShowsEveryKindOfClause) {
  const Fields cases = {
      {"*", "<WILDCARD>"},
      {"the", "<empty>"},
      {"@t:x | ~y", "UNION { @t:x OPTIONAL { y } }"},
      {"\"x y\"", "EXACT { x y }"},
      {"(x y)=>{$weight: 2; $slop: 1; $inorder: true}",
       "INTERSECT { x y } => { $weight: 2; $slop: 1; $inorder: true; }"},
      {"x* *y %z%", "INTERSECT { PREFIX{x*} WILDCARD{*y} FUZZY{%z%} }"},
      {"@g:{x*}", "TAG:@g { PREFIX{x*} }"},
      {"ismissing(@g)", "ISMISSING{@g}"},
      {"@n:[0 (2.5]", "NUMERIC {0 <= @n < 2.5}"},
      {"@n>0", "NUMERIC {0 < @n <= inf}"},
      {"@p:[1 2 3 km]", "GEO @p:{1,2 --> 3000 m}"},
      {"@v:[VECTOR_RANGE 2 $v]=>{$yield_distance_as: d}", "VECTOR {distance in @v <= 2, AS `d`}"},
      {"*=>[KNN 3 @v $v]", "VECTOR { <WILDCARD> } => {K=3 nearest vectors in @v, AS `__v_score`}"},
  };
  for (const auto& [query, text] : cases) EXPECT_EQ(on_one_line(explained(query, "VERBATIM")), text + " ");
  EXPECT_EQ(on_one_line(explained("x y | z", "VERBATIM DIALECT 1 INKEYS 1 k")),
            "INTERSECT { UNION { INTERSECT { x y } z } IDS { k } } ");
}

TEST(Explain, RefusesBadQueriesAndHugeTexts) {
  EXPECT_THAT(explained("(x"), ::testing::HasSubstr("Syntax error"));
  const std::string name(100'000, 'u');
  std::string query = "@" + name + ":(";
  for (int i = 0; i < 1000; ++i) query += "x ";
  EXPECT_THAT(explained(query + ")", "", name + " TEXT"), ::testing::HasSubstr("the explanation exceeds the limit"));
}

}  // namespace
}  // namespace redraft::search::testing
