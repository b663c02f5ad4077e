// Index definitions in RDB files. The layouts are those of files that RediSearch 2.0 to 8.0 wrote.

#include "server/commands/rdb/search_indexes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tests/bloom/pieces.h"
#include "tests/bloom/test_node.h"

namespace redraft::rdb {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr const char* kTwoIndexes =
    "1 2 ~shop 91 4 ~name 1 ~$.name 1 35 0 0 2.5 ~tags 1 ~$.tags[*] 8 768 -1 7 ~ ~price 1 ~$.price 2 33 1 "
    "~v 1 ~$.v 16 0 -1 24 2 1 0 1 3 2 0 1000 32 100 20 "
    "~JSON 2 ~a: ~b: 0 0 0 0 1.0 22 0 2 'of 'the -1000 1 ~current "
    "~places 83 1 ~at 0 4 4 -1 ~HASH 1 ~ 0 0 0 0 1.0 0 0 -1000 0";

// Returns each command, or each warning, as one line.
std::vector<std::string> index_lines(const std::string& name, std::uint64_t version, const std::string& pieces) {
  const std::string bytes = module_bytes(name, version, pieces);
  Reader from(bytes);
  std::vector<std::string> lines;
  for (const IndexRecord& record : read_module_indexes(from)) {
    std::string& line = lines.emplace_back(record.warning);
    for (const std::string& word : record.command) line.append(line.empty() ? "" : " ").append(word);
  }
  EXPECT_TRUE(from.ok() && from.at_end());
  return lines;
}

TEST(SearchIndexes, BecomeCommands) {
  EXPECT_THAT(
      index_lines("ft_index0", 24, kTwoIndexes),
      ElementsAre("FT.CREATE shop ON JSON PREFIX 2 a: b: LANGUAGE spanish STOPWORDS 2 of the SCHEMA "
                  "$.name AS name TEXT WEIGHT 2.5 NOSTEM SORTABLE UNF "
                  "$.tags[*] AS tags TAG CASESENSITIVE INDEXEMPTY INDEXMISSING $.price AS price NUMERIC SORTABLE "
                  "$.v AS v VECTOR HNSW 12 TYPE FLOAT64 DIM 3 DISTANCE_METRIC COSINE M 32 EF_CONSTRUCTION 100 "
                  "EF_RUNTIME 20",
                  "FT.ALIASUPDATE current shop", "FT.CREATE places ON HASH PREFIX 1  SCHEMA at GEO NOINDEX"));
}

TEST(SearchIndexes, KeepOrReportTheTuningOfAGraph) {
  const auto lines = [](const std::string& tuning) {
    return index_lines("ft_index0", 25,
                       "1 1 ~i 83 1 ~v 0 16 0 -1 8 2 1 0 0 2 1 " + tuning + " ~HASH 1 ~p 0 0 0 0 1.0 0 0 -1 0");
  };
  EXPECT_THAT(lines("0 32 100 20 0.01"), ElementsAre(HasSubstr("M 32 EF_CONSTRUCTION 100 EF_RUNTIME 20")));
  EXPECT_THAT(lines("0 32 100"), ElementsAre(HasSubstr("cannot read M"), HasSubstr("HNSW 6")));
}

TEST(SearchIndexes, SpellingDictionariesAreReported) {
  EXPECT_THAT(index_lines("scdtype00", 1, "2 1 ~words 1 ~colour 1.0"), ElementsAre(HasSubstr("dictionaries")));
}

TEST(SearchIndexes, OlderVersionsLackSomePieces) {
  EXPECT_THAT(index_lines("ft_index0", 17,
                          "1 1 ~i 339 1 ~t 8 0 -1 0 '; ~HASH 1 ~p 0 1 ~__language 1 ~s 0 0.5 0 1 ~a 1 ~0 -1 0"),
              ElementsAre(HasSubstr("synonyms"),
                          "FT.CREATE i ON HASH PREFIX 1 p SCORE_FIELD s SCORE 0.5 SCHEMA t TAG SEPARATOR ;"));
  EXPECT_THAT(
      index_lines("ft_index0", 20, "1 1 ~i 83 1 ~v 0 16 0 -1 8 0 0 2 1 1000 1024 ~HASH 1 ~p 0 0 0 0 1.0 0 -1 0"),
      ElementsAre("FT.CREATE i ON HASH PREFIX 1 p SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC IP"));
}

TEST(SearchIndexes, AnUnknownLayoutGivesAWarningAndNoCommand) {
  const auto warning = ElementsAre(HasSubstr("create the indexes with FT.CREATE"));
  EXPECT_THAT(index_lines("ft_index0", 23, kTwoIndexes), warning);
  EXPECT_THAT(index_lines("ft_index0", 28, kTwoIndexes), warning);
  EXPECT_THAT(index_lines("ft_index0", 27, std::string(kTwoIndexes).append(" 0")), warning);
  EXPECT_THAT(index_lines("ft_index0", 20, "1 1 ~i 83 1 ~v 0 16 0 -1 9 0 0 2 1 ~HASH 1 ~p 0 0 0 0 1.0 0 -1 0"),
              warning);
  EXPECT_THAT(index_lines("ft_index0", 28, "1 0"), IsEmpty());
  EXPECT_THAT(index_lines("scdtype00", 1, "2 0"), IsEmpty());
}

TEST(SearchIndexes, AnAuxiliaryFieldCanOnlyDefineAnIndex) {
  EXPECT_THAT(read_search_field(encode_command({"FT.ALIASADD", "a", "i"})).command,
              ElementsAre("FT.ALIASUPDATE", "a", "i"));
  EXPECT_EQ(read_search_field(encode_command({"FT.CREATE", "i", "SCHEMA"})).index, "i");
  for (const std::string& request : {encode_command({"SET", "k", "v"}), encode_command({"FT.CREATE"}), std::string()}) {
    EXPECT_THAT(read_search_field(request).command, IsEmpty());
  }
  const std::string two = encode_command({"FT.CREATE", "i", "SCHEMA"}) + encode_command({"FLUSHALL"});
  EXPECT_THAT(read_search_field(two).command, ElementsAre("FT.CREATE", "i", "SCHEMA"));
}

TEST(SearchIndexes, MutatedDataGivesCommandsOrWarnings) {
  const std::string bytes = module_bytes("ft_index0", 24, kTwoIndexes);
  Random random(3);
  int command_count = 0;
  for (int i = 0; i < 3000; ++i) {
    const std::string changed = commands::mutated(bytes, random);
    Reader from(changed);
    for (const IndexRecord& record : read_module_indexes(from)) {
      EXPECT_NE(record.command.empty(), record.warning.empty());
      command_count += record.command.empty() ? 0 : 1;
    }
  }
  EXPECT_GT(command_count, 500);
}

}  // namespace
}  // namespace redraft::rdb
