#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

using ::testing::HasSubstr;

TEST(Replies, HaveTheShapeOfEachProtocol) {
  Rig rig("SCHEMA t AS title TEXT SORTABLE n NUMERIC");
  rig.hset("a", {{"t", "Zoo"}, {"n", "1.50"}, {"other", "x"}});
  rig.hset("b", {{"t", "ant"}});
  EXPECT_EQ(rig.search("*"), "[2 a [t Zoo n 1.50 other x] b [t ant]]");
  EXPECT_EQ(rig.search("*", "LIMIT 0 0"), "[2]");
  EXPECT_EQ(rig.search("*", "LIMIT 5 5"), "[2]");
  EXPECT_EQ(rig.search("*", "RETURN 0 LIMIT 1 1"), "[2 b]");
  EXPECT_EQ(rig.search("*", "RETURN 4 title other AS o SORTBY title"), "[2 b [title ant] a [title Zoo o x]]");
  EXPECT_EQ(rig.search("*", "NOCONTENT WITHSCORES WITHPAYLOADS WITHSORTKEYS SORTBY n DESC"),
            "[2 a 1 nil #1.5 b 1 nil nil]");
  rig.protocol = resp::Writer::Protocol::kResp3;
  EXPECT_EQ(rig.search("zoo", "RETURN 1 n WITHSCORES SCORER DOCSCORE"),
            "{attributes [] format STRING results [{id a score 1 extra_attributes {n 1.5} values []}] "
            "total_results 1 warning []}");
}

TEST(Replies, LoadJson) {
  Rig rig("ON JSON SCHEMA $.tags[*] AS tags TAG $.on AS on TAG $.n AS n NUMERIC $.t AS t TEXT");
  rig.set_json("a", R"({"tags":["x,y","Z"],"on":true,"n":[7,3],"t":["big red","fox"],"o":{"k":"\"v"}})");
  rig.set_json("b", R"({"n":1800000000000000001,"on":null})");
  EXPECT_EQ(rig.keys("@tags:{x\\,y} @tags:{z} @on:{true} @n:[3 3] @t:(red fox)"), "a");
  EXPECT_EQ(rig.keys("\"red fox\""), "");
  EXPECT_EQ(rig.search("@n>9"), R"([1 b [$ {"n":1800000000000000001,"on":null}]])");
  EXPECT_EQ(rig.search("*", "RETURN 8 tags on n $.o $.o.k AS k none"),
            R"([2 b [n 1800000000000000001] a [tags x,y on 1 n [7,3] $.o {"k":"\"v"} k "v]])");
  EXPECT_EQ(rig.search("@n<9", "RETURN 1 tags DIALECT 3"), R"([1 a [tags ["x,y","Z"]]])");
  EXPECT_THAT(rig.search("@n>9", "SORTBY n"), HasSubstr("[n 1800000000000000001 $ {"));
  EXPECT_THAT(rig.search("*", "RETURN 1 $["), HasSubstr("Invalid JSONPath"));
}

TEST(Replies, GiveTheNearestOfAllShards) {
  Rig rig("ON JSON SCHEMA $.v[*] AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 $.n AS n NUMERIC", 3);
  rig.set_json("a", R"({"v":[[9,9],[0,2]],"n":1})");
  rig.set_json("b", R"({"v":[[0,1]],"n":2})");
  rig.set_json("c", R"({"v":[[0,3]],"n":3})");
  rig.set_json("d", R"({"n":4})");
  const Words origin = {"PARAMS", "4", "q", blob_of({0, 0}), "k", "2", "DIALECT", "2"};
  EXPECT_EQ(rig.search("(*) => [KNN 9 @v $q]", "RETURN 1 __v_score", origin),
            "[3 b [__v_score 1] a [__v_score 4] c [__v_score 9]]");
  EXPECT_EQ(rig.search("*=>[KNN $k @v $q EF_RUNTIME 9 AS d]", "RETURN 1 d SORTBY n LIMIT 0 1", origin), "[2 a [d 4]]");
  EXPECT_EQ(rig.search("@n:[3 9]=>[KNN 2 @v $q]=>{$yield_distance_as: d}", "", origin),
            R"([1 c [d 9 $ {"v":[[0,3]],"n":3}]])");
  EXPECT_EQ(rig.search("@v:[VECTOR_RANGE 4 $q]=>{$YIELD_DISTANCE_AS: d} | @n:[4]", "RETURN 1 d SORTBY d", origin),
            "[3 b [d 1] a [d 4] d []]");
  EXPECT_EQ(rig.search("*=>[KNN 0 @v $q]", "", origin), "[0]");
}

TEST(Replies, DescribeAnIndex) {
  Rig rig(
      "PREFIX 1 k STOPWORDS 1 x SCHEMA t TEXT NOSTEM g AS tag TAG SORTABLE n NUMERIC "
      "v VECTOR HNSW 8 TYPE INT8 DIM 2 DISTANCE_METRIC COSINE M 5",
      2);
  for (const std::string key : {"k1", "k2", "k3", "k4"}) rig.hset(key, {{"g", "Both," + key}});
  rig.hset("k4", {{"n", "many"}});
  const resp::Reply info = rig.run({"FT.INFO", "idx"});
  EXPECT_THAT(flat(info),
              ::testing::StartsWith(
                  "[index_name idx index_options [] index_definition [key_type HASH prefixes [k] default_score 1] "
                  "attributes [[identifier t attribute t type TEXT WEIGHT 1 NOSTEM] "
                  "[identifier g attribute tag type TAG SEPARATOR , SORTABLE] [identifier n attribute n type NUMERIC] "
                  "[identifier v attribute v type VECTOR algorithm HNSW data_type INT8 dim 2 distance_metric COSINE "
                  "M 5 ef_construction 200 ef_runtime 10]] num_docs 3 "));
  EXPECT_EQ(flat(info.elements[39]), "1");
  EXPECT_EQ(flat(info.elements[46]), "cursor_stats");
  EXPECT_EQ(flat(info.elements[49]), "[x]");
  EXPECT_THAT(flat(info), HasSubstr("Invalid value for NUMERIC field `n` last indexing error key k4"));
  EXPECT_EQ(flat(rig.run({"FT.TAGVALS", "idx", "tag"})), "[both k1 k2 k3]");
  EXPECT_EQ(flat(rig.run({"FT.TAGVALS", "idx", "n"})), "Not a tag field");
  rig.protocol = resp::Writer::Protocol::kResp3;
  EXPECT_THAT(flat(rig.run({"FT.INFO", "idx"})),
              HasSubstr("{identifier t attribute t type TEXT WEIGHT 1 flags [NOSTEM]}"));
}

TEST(Replies, RefuseAMalformedPartialResult) {
  Rig rig("SCHEMA g TAG");
  const Definition& definition = rig.index().definition();
  for (const auto& request : {parse_search(definition, views_of({"FT.SEARCH", "idx", "*"})),
                              parse_tag_values(definition, views_of({"FT.TAGVALS", "idx", "g"})),
                              parse_info(definition, views_of({"FT.INFO", "idx"}))}) {
    EXPECT_FALSE((*request)->begin_merge({"\x01\x01\x09x"})->advance(1000));
  }
}

}  // namespace
}  // namespace redraft::search::testing
