#include "server/search/definition.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

std::string stored_form(const Result<Definition>& definition) {
  if (!definition) return definition.error().message;
  std::string text;
  for (const std::string& word : create_arguments(*definition)) text.append(text.empty() ? "" : " ").append(word);
  return text;
}

Result<Definition> create(std::string_view text) {
  return parse_create(views_of(joined({"ft.create", "i"}, split(text))));
}

TEST(Definition, HasACanonicalForm) {
  const std::string canonical =
      "FT.CREATE i ON HASH PREFIX 2 a: b: FILTER @n>1 LANGUAGE german SCORE 0.5 SCORE_FIELD s NOHL STOPWORDS 0 "
      "SKIPINITIALSCAN SCHEMA "
      "t AS title TEXT WEIGHT 2.5 NOSTEM SORTABLE g AS g TAG SEPARATOR | CASESENSITIVE INDEXEMPTY INDEXMISSING "
      "n AS n NUMERIC SORTABLE UNF NOINDEX p AS p GEO v AS v VECTOR HNSW 8 TYPE FLOAT16 DIM 3 DISTANCE_METRIC IP M 4";
  EXPECT_EQ(stored_form(create("score_field s filter @n>1 "
                               "skipinitialscan stopwords 0 nohl score .5 language German prefix 2 a: b: schema "
                               "t as title text sortable nostem weight 2.5 "
                               "g tag indexmissing casesensitive separator | indexempty n numeric noindex sortable "
                               "p geo v vector hnsw 8 m 4 dim 3 distance_metric ip type float16")),
            canonical);
  EXPECT_EQ(stored_form(parse_create(views_of(split(canonical)))), canonical);
}

TEST(Definition, CoversKeysByPrefixAndType) {
  const Definition definition = *create("ON JSON PREFIX 2 a: bb SCHEMA $.t TAG");
  EXPECT_TRUE(definition.covers("bb1", store::Type::kJson));
  EXPECT_FALSE(definition.covers("b", store::Type::kJson));
  EXPECT_FALSE(definition.covers("a:1", store::Type::kHash));
  EXPECT_TRUE(create("SCHEMA t TAG")->covers("", store::Type::kHash));
}

TEST(Definition, AllowsFieldsThatAreNamedLikeOptions) {
  EXPECT_EQ(create("SCHEMA a TEXT weight NUMERIC b TAG separator AS s TEXT")->fields.size(), 4u);
}

TEST(Definition, RefusesBadArguments) {
  const Fields cases = {
      {"ON HASH", "No schema found"},
      {"SCHEMA", "Fields arguments are missing"},
      {"SCHEMA a", "Field `a` does not have a type"},
      {"SCHEMA a WORD", "Invalid field type for field `a`"},
      {"SCHEMA a TAG b AS a TEXT", "Duplicate field in schema - a"},
      {"ON SET SCHEMA a TAG", "expected HASH or JSON"},
      {"PREFIX 9 a SCHEMA a TAG", "fewer arguments follow"},
      {"SCORE 2 SCHEMA a TAG", "SCORE"},
      {"LANGUAGE klingon SCHEMA a TEXT", "Invalid language"},
      {"SCHEMA a TEXT WEIGHT nan", "WEIGHT"},
      {"SCHEMA a TAG SEPARATOR ab", "one character"},
      {"SCHEMA a TAG NOINDEX INDEXMISSING", "cannot have both"},
      {"ON JSON SCHEMA $.a[ TAG", "Invalid JSONPath"},
      {"SCHEMA v VECTOR FLAT 4 TYPE FLOAT32 DIM 2", "Missing mandatory parameter"},
      {"SCHEMA v VECTOR FLAT 2 DIM 40000", "DIM exceeds the limit"},
      {"SCHEMA v VECTOR FLAT 2 M 4", "algorithm FLAT"},
      {"SCHEMA a GEOSHAPE", "GEOSHAPE is not supported"},
      {"SCHEMA a TEXT PHONETIC dm:de", "expected dm:en, dm:fr, dm:pt or dm:es"},
      {"PAYLOAD_FIELD p SCHEMA a TEXT", "PAYLOAD_FIELD in FT.CREATE is not supported"},
      {"ON JSON SCORE_FIELD $[ SCHEMA $.a TAG", "Invalid JSONPath"},
      {"SCHEMA v VECTOR SVS-VAMANA 2 COMPRESSION zip", "COMPRESSION"},
      {"SCHEMA v VECTOR HNSW 2 COMPRESSION LVQ8", "algorithm HNSW"},
      {"SCHEMA " + std::string(kDefinitionBytesMax / 2, 'a') + " TAG", "exceeds the limit"},
  };
  for (const auto& [text, error] : cases) EXPECT_THAT(stored_form(create(text)), ::testing::HasSubstr(error));
}

TEST(Definition, AltersOnlyIntoAFormThatCanBeReadBack) {
  const auto alter = [](std::string_view text) {
    return stored_form(apply_alter(*create("SCHEMA a TEXT"), views_of(joined({"FT.ALTER", "i"}, split(text)))));
  };
  EXPECT_THAT(alter("SKIPINITIALSCAN SCHEMA ADD n NUMERIC"), ::testing::EndsWith("a AS a TEXT n AS n NUMERIC"));
  EXPECT_EQ(alter("SCHEMA ADD a TAG"), "Duplicate field in schema - a");
  EXPECT_EQ(alter("SCHEMA DROP a"), "Unknown action passed to ALTER SCHEMA");
  EXPECT_THAT(alter("SCHEMA ADD sortable TAG"), ::testing::HasSubstr("name of an option"));
}

}  // namespace
}  // namespace redraft::search::testing
