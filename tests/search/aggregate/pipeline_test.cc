#include <gtest/gtest.h>

#include "base/little_endian.h"
#include "tests/search/aggregate/sharded_keys.h"

namespace redraft::search::aggregate {
namespace {

std::string float_blob(float number) {
  std::string blob;
  append_little(blob, number);
  return blob;
}

// Every example must give the same reply on one shard and on three.
class Shop : public testing::TestWithParam<std::size_t> {
 protected:
  Shop() {
    keys_.set_hash("a", {{"color", "red"}, {"price", "3"}, {"name", "Apple"}, {"v", float_blob(1)}});
    keys_.set_hash("b", {{"color", "red"}, {"price", "10"}, {"name", "Berry"}, {"v", float_blob(2)}, {"in", "x, y"}});
    keys_.set_hash("c", {{"color", "red"}, {"price", "8.0"}, {"name", "Cherry"}, {"v", float_blob(3)}, {"in", "y"}});
    keys_.set_hash("d", {{"color", "Green"}, {"price", "2.5"}, {"name", "Dill"}, {"v", float_blob(4)}});
    keys_.set_hash("e", {{"name", "Egg"}});
  }

  void expect_replies(std::initializer_list<std::pair<std::string_view, std::string_view>> cases) {
    for (const auto& [command, expected] : cases) EXPECT_EQ(keys_.run(command), expected) << command;
  }

  ShardedKeys keys_{
      "SCHEMA color TAG price NUMERIC name TEXT SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2",
      GetParam()};
};
INSTANTIATE_TEST_SUITE_P(Shards, Shop, testing::Values(1, 3));

TEST_P(Shop, Load) {
  expect_replies({
      {"*", "[5 [] [] [] [] []]"},
      {"@color:{blue} LOAD 1 name", "[0]"},
      {"* LOAD 2 @__key in", "[5 [__key a] [__key b in x, y] [__key c in y] [__key d] [__key e]]"},
      {"cherry load 4 @price as cost name", "[1 [cost 8 name Cherry]]"},
      {"cherry LOAD 6 price AS x name AS x", "[1 [x 8]]"},
      {"egg LOAD *", "[1 [name Egg]]"},
      {"egg APPLY upper(@name) AS name APPLY exists(@in) LOAD *", "[1 [name EGG exists(@in) 0]]"},
      {"cherry APPLY @name AS copy", "[1 [name cherry copy cherry]]"},
  });
}

TEST_P(Shop, FilterSortAndLimit) {
  expect_replies({
      {"* FILTER @price<9", "ERR Could not find the value of `price` in a row; test it with exists()"},
      {"*;FILTER;exists(@color) && @color == 'red' && @price < 9", "[2 [color red price 3] [color red price 8]]"},
      {"* SORTBY 2 @price DESC", "[5 [price 10] [price 8] [price 3] [price 2.5] []]"},
      {"* LOAD 1 price SORTBY 1 @price MAX 3 WITHCOUNT", "[5 [price 2.5] [price 3] [price 8]]"},
      {"* SORTBY 1 @price MAX 3 LIMIT 2 5", "[5 [price 8] [price 10] []]"},
      {"* LIMIT 1 1 SORTBY 1 @price", "[5 [price 3]]"},
      {"* SORTBY 4 @color DESC @price ASC LIMIT 0 2", "[5 [color red price 3] [color red price 8]]"},
      {"* FILTER exists(@price)&&@price>2.5 LIMIT 0 0", "[3]"},
      {"* LIMIT 4 18446744073709551615 WITHCOUNT", "[5 []]"},
      {"* LIMIT 0 2 FILTER @price>5 WITHCOUNT", "[5 [price 10]]"},
      {"* SORTBY 1 @price FILTER @price>2.5 LIMIT 0 2", "[5 [price 3]]"},
      {"* LIMIT 1 2", "[3 [] []]"},
  });
}

TEST_P(Shop, Reducers) {
  const auto red = [&](std::string_view reducer) {
    return keys_.run(std::string("@color:{red} GROUPBY 0 REDUCE ").append(reducer).append(" AS r"));
  };
  EXPECT_EQ(red("SUM 1 @price"), "[1 [r 21]]");
  EXPECT_EQ(red("AVG 1 @price"), "[1 [r 7]]");
  EXPECT_EQ(red("MIN 1 @price"), "[1 [r 3]]");
  EXPECT_EQ(red("MAX 1 @name"), "[1 [r -inf]]");
  EXPECT_EQ(red("STDDEV 1 @price"), "[1 [r 3.60555127546]]");
  EXPECT_EQ(red("QUANTILE 2 @price 0"), "[1 [r 3]]");
  EXPECT_EQ(red("QUANTILE 2 @price 0.5"), "[1 [r 8]]");
  EXPECT_EQ(red("QUANTILE 2 @price 1"), "[1 [r 10]]");
  EXPECT_EQ(red("QUANTILE 2 @name 1"), "[1 [r nan]]");
  EXPECT_EQ(red("COUNT_DISTINCTISH 1 @color"), "[1 [r 1]]");
  EXPECT_EQ(red("TOLIST 1 @price"), "[1 [r [3 8 10]]]");
  EXPECT_EQ(red("RANDOM_SAMPLE 2 @color 2"), "[1 [r [red red]]]");
  EXPECT_EQ(red("FIRST_VALUE 1 @__key"), "[1 [r a]]");
  EXPECT_EQ(red("FIRST_VALUE 4 @__key BY @price DESC"), "[1 [r b]]");
}

TEST_P(Shop, Groups) {
  expect_replies({
      {"* GROUPBY 1 @color REDUCE COUNT 0 AS n", "[3 [color Green n 1] [color red n 3] [color nil n 1]]"},
      {"* GROUPBY 1 @color REDUCE COUNT 0 AS n SORTBY 2 @n DESC MAX 1", "[3 [color red n 3]]"},
      {"* GROUPBY 1 @color REDUCE COUNT 0 AS n GROUPBY 0 REDUCE Max 1 @n", "[1 [__generated_aliasmaxn 3]]"},
      {"@color:{blue} GROUPBY 0 REDUCE COUNT 0", "[0]"},
      {"* LOAD 1 in APPLY split(case(exists(@in),@in,'')) AS l GROUPBY 1 @l REDUCE COUNT 0 AS n",
       "[3 [l x n 1] [l y n 2] [l nil n 3]]"},
      {"* LOAD * FILTER exists(@in) APPLY split(@in) AS l GROUPBY 0 REDUCE TOLIST 1 @l AS all", "[1 [all [x y]]]"},
      {"berry LOAD 1 in APPLY split(@in) AS l APPLY @l AS m GROUPBY 2 @l @m",
       "[4 [l x m x] [l x m y] [l y m x] [l y m y]]"},
  });
}

TEST_P(Shop, NearestNeighboursAreChosenBeforeTheSteps) {
  const auto run = [&](std::string_view query, std::string_view steps) {
    Words words = {std::string(query), "PARAMS", "2", "q", float_blob(3.25), "DIALECT", "2", "TIMEOUT", "500"};
    for (const std::string& word : words_of(steps)) words.push_back(word);
    return keys_.run(words);
  };
  const std::string_view knn = "*=>[KNN 3 @v $q AS d]";
  EXPECT_EQ(run(knn, "LOAD 2 __key d"), "[3 [d 0.0625 __key c] [d 0.5625 __key d] [d 1.5625 __key b]]");
  EXPECT_EQ(run(knn, "FILTER @price<5"), "[1 [d 0.5625 price 2.5]]");
  EXPECT_EQ(run(knn, "SORTBY 2 @d DESC MAX 1"), "[3 [d 1.5625]]");
  EXPECT_EQ(run("@v:[VECTOR_RANGE 1 $q]=>{$YIELD_DISTANCE_AS: d}", "GROUPBY 0 REDUCE SUM 1 @d AS s"), "[1 [s 0.625]]");
}

TEST_P(Shop, Scores) {
  EXPECT_EQ(keys_.run("egg VERBATIM SCORER DOCSCORE ADDSCORES APPLY 2*@__score AS s"), "[1 [__score 1 s 2]]");
}

TEST_P(Shop, Timeout) {
  EXPECT_EQ(keys_.parse(words_of("* TIMEOUT 70")).value()->timeout_ms(), 70u);
}

TEST_P(Shop, Resp3) {
  EXPECT_EQ(keys_.run("egg GROUPBY 1 @color REDUCE TOLIST 1 @name AS l", true),
            "{attributes [] format STRING results [{extra_attributes {color nil l [egg]} values []}] total_results 1 "
            "warning []}");
}

TEST_P(Shop, CursorPagesAreASnapshot) {
  EXPECT_EQ(keys_.parse(words_of("*")).value()->cursor().rows, 0u);
  EXPECT_EQ(keys_.parse(words_of("* WITHCURSOR")).value()->cursor().rows, 1000u);
  EXPECT_EQ(keys_.parse(words_of("* WITHCURSOR MAXIDLE 999999")).value()->cursor().idle_ms, 300'000u);
  const std::unique_ptr<Request> request = keys_.parse(words_of("* WITHCURSOR MAXIDLE 9 COUNT 2 LOAD 1 __key")).value();
  EXPECT_EQ(request->cursor().rows, 2u);
  EXPECT_EQ(request->cursor().idle_ms, 9u);
  const std::unique_ptr<Merge> merge = keys_.merge(*request, keys_.scan(*request).value()).value();
  EXPECT_EQ(write_page(*merge, 2), "[5 [__key a] [__key b]]");
  keys_.remove("c");
  EXPECT_EQ(merge->rows_left(), 3u);
  EXPECT_GT(merge->memory(), 0u);
  EXPECT_EQ(write_page(*merge, 9), "[5 [__key c] [__key d] [__key e]]");
  EXPECT_EQ(merge->rows_left(), 0u);
}

TEST_P(Shop, Errors) {
  expect_replies({
      {"* NOSUCH", "ERR Unknown argument `NOSUCH`"},
      {"* LOAD 2 a", "ERR Bad arguments for `LOAD`: an argument is missing"},
      {"* LOAD 2 a AS", "ERR Bad arguments for `LOAD`: AS needs a name"},
      {"* LIMIT -1 1", "ERR Bad arguments for `LIMIT`: expected an integer that is not negative"},
      {"* APPLY 1 AS", "ERR Bad arguments for `APPLY`: an argument is missing"},
      {"* FORMAT EXPAND", "ERR Bad arguments for `FORMAT`: only STRING is supported"},
      {"* SORTBY 1 @in", "ERR Property `in` not loaded nor in schema"},
      {"* GROUPBY 1 @color FILTER @price", "ERR Property `price` not loaded nor in pipeline"},
      {"* GROUPBY 1 @color LOAD 1 name", "ERR LOAD cannot follow GROUPBY"},
      {"* GROUPBY 1 @color REDUCE COUNT 0 AS color", "ERR Property `color` specified more than once"},
      {"* SORTBY 1 @price SORTBY 1 @name",
       "ERR Multiple SORTBY steps are not allowed. Sort multiple fields in a single step"},
      {"* REDUCE COUNT 0", "ERR REDUCE must follow GROUPBY"},
      {"* GROUPBY 0 REDUCE MEDIAN 0", "ERR No such reducer: `MEDIAN`"},
      {"* GROUPBY 0 REDUCE SUM 0", "ERR Bad arguments for the reducer `SUM`"},
      {"* GROUPBY 0 REDUCE QUANTILE 2 @price 2", "ERR Bad arguments for the reducer `QUANTILE`"},
      {"* GROUPBY 0 REDUCE FIRST_VALUE 2 @price BY", "ERR Bad arguments for the reducer `FIRST_VALUE`"},
  });
}

TEST_P(Shop, LimitsOfTheCommand) {
  Words clauses = {"egg"};
  while (clauses.size() < 2 * kClausesMax) clauses.insert(clauses.end(), {"FILTER", "1"});
  EXPECT_EQ(keys_.run(clauses), "[1 []]");
  clauses.insert(clauses.end(), {"FILTER", "1"});
  EXPECT_EQ(keys_.run(clauses), "ERR The pipeline has more clauses than 128");
  EXPECT_EQ(keys_.run(Words{"*", "FILTER", std::string(kPipelineBytesMax, '1')}),
            "ERR The pipeline has more bytes than 262144");
  Words columns = {"*", "LOAD", std::to_string(kColumnsMax + 1)};
  for (std::size_t i = 0; i <= kColumnsMax; ++i) columns.push_back(std::to_string(i));
  EXPECT_EQ(keys_.run(columns), "ERR The aggregation has more columns than 2048");
}

TEST_P(Shop, LimitsOfMemoryAndWork) {
  for (int i = 0; i < 300; ++i) keys_.set_hash(std::to_string(i), {{"price", "1"}, {"in", std::string(1000, 'x')}});
  keys_.limits.scan_bytes = 50'000;
  EXPECT_EQ(keys_.run("* LOAD *"), "ERR The aggregation needs more memory than 50000 bytes");
  EXPECT_EQ(keys_.run("* LOAD * SORTBY 1 @price LIMIT 0 0"), "[305]") << "a scan keeps only the rows that are needed";
  EXPECT_EQ(keys_.run("* LOAD * GROUPBY 0 REDUCE COUNT 0 AS n"), "[1 [n 305]]") << "unused fields are not loaded";
  EXPECT_GT(keys_.merge_slices, 20u);

  keys_.limits = {.merge_bytes = 100'000};
  EXPECT_EQ(keys_.run("* LOAD *"), "ERR The aggregation needs more memory than 100000 bytes");
  keys_.limits = {.row_bytes = 1000};
  EXPECT_EQ(keys_.run("* LOAD *"), "ERR A row of the aggregation is larger than 1000 bytes");
  EXPECT_EQ(keys_.run("* GROUPBY 0 REDUCE TOLIST 1 @__key"), "ERR A row of the aggregation is larger than 1000 bytes");
  keys_.limits = {.load_steps = 5};
  EXPECT_EQ(keys_.run("egg LOAD 4 a b c d"), kTooManySteps);
  keys_.limits = {.row_steps = 1000};
  EXPECT_EQ(keys_.run("egg APPLY split('1,2,3,4,5,6,7,8') AS a APPLY @a AS b APPLY @a AS c GROUPBY 3 @a @b @c"),
            "ERR The aggregation needs too many steps for a single row");
}

TEST(JsonRows, KeepTheTypesOfTheirValues) {
  ShardedKeys keys("ON JSON SCHEMA $.n AS n NUMERIC $.t[*] AS t TAG", 2);
  keys.set_json("a", R"({"n":[10,1],"t":["X","y"],"p":10,"s":"10"})");
  keys.set_json("b", R"({"n":9,"p":9,"s":"9"})");
  EXPECT_EQ(keys.run("* LOAD 2 n t"), "[2 [n [10,1] t X] [n 9]]");
  EXPECT_EQ(keys.run("* LOAD 2 n t SORTBY 1 @n DIALECT 3"), R"([2 [n [9]] [n [[10,1]] t ["X","y"]]])");
  EXPECT_EQ(keys.run("* LOAD 3 $.p AS p SORTBY 1 @p"), "[2 [p 9] [p 10]]");
  EXPECT_EQ(keys.run("* LOAD 3 $.s AS s SORTBY 1 @s"), "[2 [s 10] [s 9]]");
  EXPECT_EQ(keys.run("* LOAD * FILTER @n==9"), R"([1 [n 9 $ {"n":9,"p":9,"s":"9"}]])");
  EXPECT_EQ(keys.run("* GROUPBY 1 @t REDUCE SUM 1 @n AS s"), "[2 [t X s 10] [t nil s 9]]");
  EXPECT_FALSE(keys.parse(words_of("* LOAD 1 $.[")));
  keys.set_json("b", R"({"n":9,"p":null,"s":2.0})");
  EXPECT_EQ(keys.run("* LOAD 6 $.p AS p $.s AS s FILTER @p!=10"), "[1 [p nil s 2]]");
}

TEST(UnsortedLimit, StopsTheScanAndGivesPagesThatFitTogether) {
  for (const std::size_t shards : {1u, 3u}) {
    ShardedKeys keys("SCHEMA n NUMERIC g TAG", shards);
    for (int n = 0; n < 600; ++n) keys.set_hash(std::to_string(n), {{"n", std::to_string(n)}, {"g", "x"}});
    keys.slice_steps = 2000;
    for (const std::string query : {"*", "@g:{x}", "@n:[100 inf]"}) {
      int slices = 0;
      keys.between_slices = [&] { ++slices; };
      // Returns the rows without the total, which is the number of rows that were needed.
      const auto page = [&](int offset, int count) {
        const std::string reply =
            keys.run(Words{query, "FILTER", "@n%2", "LIMIT", std::to_string(offset), std::to_string(count)});
        EXPECT_EQ(std::stoi(reply.substr(1)), offset + count) << reply;
        EXPECT_EQ(std::ranges::count(reply, 'n'), count) << reply;
        return reply.substr(reply.find(' '), reply.size() - reply.find(' ') - 1);
      };
      EXPECT_EQ(page(0, 4) + page(4, 1) + page(5, 7), page(0, 12));
      EXPECT_EQ(slices, 0) << query;
      EXPECT_TRUE(keys.run(Words{query, "FILTER", "@n>=100", "LIMIT", "0", "1", "WITHCOUNT"}).starts_with("[500 "));
      EXPECT_GT(slices, 0) << query;
    }
  }
}

TEST(UnsortedLimit, ReplacesTheRowsThatAreWithdrawn) {
  ShardedKeys keys("SCHEMA n NUMERIC", 1);
  for (int n = 0; n < 400; ++n) keys.set_hash(std::to_string(n), {{"n", std::to_string(n)}}, n < 100 ? 1000 : 0);
  keys.slice_steps = 20;
  int slices = 0;
  keys.between_slices = [&] { keys.clock_ms = ++slices > 10 ? 2000 : 0; };
  EXPECT_EQ(keys.run("* FILTER @n%70==0 LIMIT 0 3"), "[3 [n 140] [n 210] [n 280]]");
}

TEST(ChangingKeys, AScanStartsAgainIfItsFirstRowsExpire) {
  for (const char* command : {"* SORTBY 1 @n MAX 2", "* FILTER @n<102 SORTBY 1 @n MAX 500"}) {
    ShardedKeys keys("SCHEMA n NUMERIC", 1);
    for (int n = 0; n < 400; ++n) keys.set_hash(std::to_string(n), {{"n", std::to_string(n)}}, n < 100 ? 1000 : 0);
    keys.slice_steps = 20;
    int slices = 0;
    keys.between_slices = [&] { keys.clock_ms = ++slices > 100 ? 2000 : 0; };
    EXPECT_TRUE(keys.run(command).ends_with(" [n 100] [n 101]]")) << command;
    EXPECT_GT(slices, 100);
  }
}

}  // namespace
}  // namespace redraft::search::aggregate
