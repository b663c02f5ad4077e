// Which keys FT.DROPINDEX deletes with the index, and other effects that depend on the feature level.

#include "tests/json/test_node.h"
#include "tests/replica/search/replies.h"

namespace redraft::json {
namespace {

class DroppedDocuments : public ::testing::Test {
 protected:
  std::string run(const std::string& line) { return node_.run(redraft::testing::words_of(line)); }
  // Writes the key `k`, creates an index and drops it. Returns true if the key is deleted.
  bool deletes(const std::vector<std::string>& write, const std::string& definition) {
    run("DEL k");
    EXPECT_FALSE(node_.run(write).starts_with('-'));
    EXPECT_EQ(run("FT.CREATE i " + definition), "+OK\r\n");
    EXPECT_EQ(run("FT.DROPINDEX i DD"), "+OK\r\n");
    return run("EXISTS k") == integer(0);
  }

  TestNode node_;
};

TEST_F(DroppedDocuments, AnIndexThatSkippedKeysIsDroppedOnlyWithoutThem) {
  run("HSET user:1 name ann");
  run("FT.CREATE i SKIPINITIALSCAN SCHEMA name TEXT");
  run("FT.ALIASADD alias i");
  run("FT.ALTER i SCHEMA ADD age NUMERIC");
  for (const char* drop : {"FT.DROPINDEX i DD", "FT.DROPINDEX alias DD", "FT.DROP i"}) {
    EXPECT_TRUE(run(drop).starts_with("-ERR The documents of an index with SKIPINITIALSCAN")) << drop;
  }
  EXPECT_EQ(run("FT.DROPINDEX alias"), "+OK\r\n");
  EXPECT_EQ(run("EXISTS user:1"), integer(1));
}

TEST_F(DroppedDocuments, AnIndexThatHadNothingToSkipIsDroppedWithItsKeys) {
  run("HSET other name ann");
  run("SET user:string x");
  run("FT.CREATE i PREFIX 1 user: SKIPINITIALSCAN SCHEMA name TEXT");
  run("HSET user:1 name bob");
  EXPECT_EQ(run("FT.DROPINDEX i DD"), "+OK\r\n");
  EXPECT_EQ(run("EXISTS user:1"), integer(0));
  EXPECT_EQ(run("EXISTS other user:string"), integer(2));
}

TEST_F(DroppedDocuments, AHashThatRedisCannotIndexStays) {
  const std::string schema = "SCHEMA n NUMERIC g GEO NOINDEX v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
  EXPECT_TRUE(deletes({"HSET", "k", "n", "1", "g", "1, 2", "v", "abcd"}, schema));
  EXPECT_TRUE(deletes({"HSET", "k", "other", "x"}, schema));
  for (const char* field : {"n", "g", "v"}) EXPECT_FALSE(deletes({"HSET", "k", field, "x"}, schema)) << field;
  EXPECT_FALSE(deletes({"HSET", "k", "g", "1 ,2"}, schema));
}

TEST_F(DroppedDocuments, ADocumentThatRedisCannotIndexStays) {
  const std::string schema = "ON JSON SCHEMA $..t TAG $.n NUMERIC $.v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2";
  for (const char* text : {R"({"t":true,"n":[1,null],"v":[1]})", R"({"t":"a","o":{"t":"b"}})", "1"}) {
    EXPECT_TRUE(deletes({"JSON.SET", "k", "$", text}, schema)) << text;
  }
  for (const char* text : {R"({"t":1})", R"({"t":[true]})", R"({"t":["a"],"o":{"t":"b"}})", R"({"n":"1"})",
                           R"({"v":[1.0]})", R"({"v":[1,2]})"}) {
    EXPECT_FALSE(deletes({"JSON.SET", "k", "$", text}, schema)) << text;
  }
}

TEST_F(DroppedDocuments, AKeyForWhichRedisCannotEvaluateTheFilterStays) {
  const auto deletes_with = [&](const std::string& filter) {
    return deletes({"HSET", "k", "a", "x"}, "FILTER " + filter + " SCHEMA a TAG b TAG c TAG");
  };
  for (const char* filter : {"@a=='x'", "!exists(@b)", "@b=='y'||@a=='x'", "!exists(@b)||startswith(@b,'y')"}) {
    EXPECT_TRUE(deletes_with(filter)) << filter;
  }
  for (const char* filter : {"@a=='y'", "!@b", "!startswith(@b,'y')", "@b==@c", "@b+1>0||@a=='x'"}) {
    EXPECT_FALSE(deletes_with(filter)) << filter;
  }
}

TEST_F(DroppedDocuments, AnEntryOfTheThirdLevelDeletesAllCoveredKeys) {
  node_.level = commands::kThirdLevel;
  EXPECT_TRUE(deletes({"HSET", "k", "n", "x"}, "SKIPINITIALSCAN SCHEMA n NUMERIC"));
}

TEST(IndexOptions, ThatOlderReleasesCannotParseNeedTheFourthLevel) {
  TestNode node;
  const auto run = [&](const std::string& line) { return node.run(redraft::testing::words_of(line)); };
  const auto changes = {"FT.CREATE a LANGUAGE_FIELD l SCHEMA t TEXT", "FT.CREATE b SCHEMA t TEXT PHONETIC dm:en",
                        "FT.ALTER c SCHEMA ADD u TEXT PHONETIC dm:fr"};
  node.level = commands::kThirdLevel;
  run("FT.CREATE c SCHEMA t TEXT");
  for (const char* change : changes) EXPECT_TRUE(run(change).ends_with(" is not supported\r\n")) << change;
  node.level = commands::kFourthLevel;
  for (const char* change : changes) EXPECT_EQ(run(change), "+OK\r\n");
}

TEST_F(DroppedDocuments, AnEntryOfTheThirdLevelEvaluatesTheFilterByItsOwnRules) {
  for (const std::string filter : {"substr(@a,0,-1)=='aaa'", "substr(@a,-9,'2')=='aa'", "contains(@a,'aa')==1", "!2+1",
                                   "year(-1)==1969", "!exists(abs(@a))", "parsetime('1970','%Y')==0",
                                   "!exists(timefmt(0,'%Q'))", "0/0!=1", "@b==NULL", "to_str(NULL)=='(null)'"}) {
    for (const bool is_old : {true, false}) {
      node_.level = is_old ? commands::kThirdLevel : commands::kFourthLevel;
      EXPECT_EQ(deletes({"HSET", "k", "a", "aaa"}, "FILTER " + filter + " SCHEMA a TAG"), is_old) << filter;
    }
  }
}

}  // namespace
}  // namespace redraft::json
