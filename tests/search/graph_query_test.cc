// KNN queries on an HNSW field `g` are compared with the same queries on a FLAT field `e` with the same vectors.

#include <gmock/gmock.h>

#include <map>

#include "base/random.h"
#include "server/search/vector/graph.h"
#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

class GraphQueries : public ::testing::Test {
 protected:
  using Distances = std::map<std::string, double>;

  void create(bool json, std::size_t documents, const std::string& tuning = "M 6 EF_CONSTRUCTION 24") {
    const std::string space = " TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2 ";
    const std::string vector = json ? "$.v[*]" : "v";
    Definition definition = *parse_create(
        views_of(split(std::string("FT.CREATE idx ON ") + (json ? "JSON SCHEMA $.n" : "HASH SCHEMA n") +
                       " AS n NUMERIC " + vector + " AS e VECTOR FLAT 6" + space + vector + " AS g VECTOR HNSW " +
                       std::to_string(6 + split(tuning).size()) + space + tuning)));
    definition.has_graphs = true;
    rig_.emplace(definition);
    graph().set_vectors_min(1);
    documents_ = documents;
    for (std::size_t i = 0; i < documents; ++i) put(i);
    while (graph().work_is_left()) graph().work(10'000);
  }
  Graph& graph() { return *rig_->index().graph(2); }

  // The points form 8 clusters, and the field `n` is the cluster's number times 100 plus a random number.
  std::vector<float> point(int cluster) {
    std::vector<float> numbers;
    numbers.reserve(3);
    for (int i = 0; i < 3; ++i) numbers.push_back(static_cast<float>((cluster >> i & 1) * 3000 + random_.below(1000)));
    return numbers;
  }
  void put(std::size_t document) {
    const int cluster = random_.below(8);
    const std::string n = std::to_string(cluster * 100 + random_.below(100));
    const std::string key = std::to_string(document);
    const std::vector<float> first = point(cluster);
    if (!rig_->index().definition().is_json()) return rig_->hset(key, {{"n", n}, {"v", blob_of(first)}});
    std::string text = R"({"n":)" + n + R"(,"v":[)";
    for (int i = 0; i < 8; ++i) {
      text += "[" + std::to_string(first[0]) + "," + std::to_string(first[1]) + "," +
              std::to_string(first[2] + static_cast<float>(i >> 1)) + "],";
    }
    text.back() = ']';
    rig_->set_json(key, text + "}");
  }

  resp::Reply ask(const std::string& query, const std::vector<float>& vector) {
    return rig_->run(joined({"FT.SEARCH", "idx", query, "PARAMS", "2", "q", blob_of(vector)},
                            split("RETURN 1 d LIMIT 0 10000 DIALECT 2")));
  }
  Distances nearest(const std::string& filter, std::size_t count, const std::string& field,
                    const std::vector<float>& vector, const std::string& options = "") {
    const resp::Reply reply =
        ask(filter + "=>[KNN " + std::to_string(count) + " @" + field + " $q AS d " + options + "]", vector);
    EXPECT_EQ(reply.text, "");
    Distances found;
    for (std::size_t i = 1; i < reply.elements.size(); i += 2) {
      found[reply.elements[i].text] = std::stod(reply.elements[i + 1].elements.at(1).text);
    }
    return found;
  }
  // The scan runs second, on the keys as the graph's query has left them.
  double recall(const std::string& filter, std::size_t count, const std::string& options, int queries = 15) {
    std::size_t hits = 0, wanted = 0;
    for (int i = 0; i < queries; ++i) {
      const std::vector<float> query = point(random_.below(8));
      const Distances found = nearest(filter, count, "g", query, options);
      const auto writes = std::exchange(rig_->between_slices, nullptr);
      const Distances exact = nearest(filter, count, "e", query);
      rig_->between_slices = writes;
      EXPECT_EQ(found.size(), exact.size());
      wanted += exact.size();
      for (const auto& [key, distance] : exact) {
        if (!found.contains(key)) continue;
        EXPECT_EQ(found.at(key), distance);
        ++hits;
      }
    }
    return static_cast<double>(hits) / static_cast<double>(wanted);
  }

  Random random_{1};
  std::optional<Rig> rig_;
  std::size_t documents_ = 0;
};

TEST_F(GraphQueries, AgreeWithAScan) {
  create(false, 1500);
  EXPECT_GE(recall("*", 10, ""), 0.97);
  EXPECT_EQ(graph().searches(), 15u);
  EXPECT_EQ(recall("*", 10, "HYBRID_POLICY ADHOC_BF", 2), 1);
  EXPECT_EQ(recall("@n:[0 9]", 10, "", 2), 1);
  {
    const ExactQueries exact(rig_->index());
    EXPECT_EQ(recall("*", 10, "HYBRID_POLICY BATCHES", 2), 1);
  }
  EXPECT_EQ(graph().searches(), 15u);
  // These filters exclude whole clusters, and the planner cannot estimate the negations.
  for (const std::string filter : {"@n:[0 399]", "(-@n:[0 649])", "(-@n:[2 800])"}) {
    EXPECT_GE(recall(filter, 10, "", 6), 0.97) << filter;
    EXPECT_GE(recall(filter, 10, "HYBRID_POLICY BATCHES", 4), 0.97) << filter;
  }
  EXPECT_GE(recall("*", 300, "HYBRID_POLICY BATCHES", 2), 0.97);
  EXPECT_EQ(recall("*", 5000, "HYBRID_POLICY BATCHES", 1), 1);
}

TEST_F(GraphQueries, CountDocumentsAndNotVectors) {
  create(true, 150);
  EXPECT_GE(recall("*", 10, "EF_RUNTIME 20 HYBRID_POLICY BATCHES"), 0.97);
  EXPECT_EQ(graph().searches(), 15u);
}

TEST_F(GraphQueries, SeeEveryWriteAndExpiry) {
  create(false, 300);
  const std::string options = "EF_RUNTIME 30 HYBRID_POLICY BATCHES";
  const std::vector<float> query = point(0);
  const std::uint64_t insertions = graph().insertions();
  const std::string linked = nearest("*", 1, "g", query, options).begin()->first;
  rig_->hset(linked, {{"n", "5"}});
  EXPECT_EQ(graph().backlog(), 0u) << "a write that keeps the vector keeps its node";
  rig_->expire_at(linked, 2000);
  for (const std::string key : {"c", "a", "b"}) rig_->hset(key, {{"v", blob_of(query)}});
  EXPECT_EQ(nearest("*", 2, "g", query, options), (Distances{{"a", 0}, {"b", 0}}));
  EXPECT_TRUE(nearest("*", 4, "g", query, options).contains(linked));
  EXPECT_EQ(flat(ask("@g:[VECTOR_RANGE 0 $q]", query).elements.at(0)), "3");
  rig_->read_ms = 2000;
  rig_->remove("a");
  EXPECT_EQ(nearest("*", 4, "g", query, options), nearest("*", 4, "e", query));
  EXPECT_FALSE(nearest("*", 4, "g", query, options).contains(linked));
  EXPECT_EQ(graph().insertions(), insertions);
  EXPECT_EQ(graph().searches(), 5u);
}

TEST_F(GraphQueries, SurviveWritesAndBuildingBetweenSlices) {
  create(false, 200);
  rig_->steps = 60;
  rig_->between_slices = [this] {
    const std::size_t document = random_.below(documents_);
    if (random_.below(2) == 0) random_.below(4) == 0 ? rig_->remove(std::to_string(document)) : put(document);
    graph().work(400);
  };
  EXPECT_GE(recall("*", 10, "EF_RUNTIME 40 HYBRID_POLICY BATCHES", 40), 0.99);
  EXPECT_GE(graph().searches(), 30u);
  // Deleting most vectors discards the links in the middle of a search.
  std::size_t slices = 0;
  rig_->between_slices = [&] {
    for (std::size_t i = 20; slices == 3 && i < documents_; ++i) rig_->remove(std::to_string(i));
    if (++slices > 3) graph().work(100'000);
  };
  EXPECT_EQ(recall("*", 10, "EF_RUNTIME 40 HYBRID_POLICY BATCHES", 1), 1);
  EXPECT_EQ(graph().generation(), 1u);
}

TEST_F(GraphQueries, HonorTheirParameters) {
  create(false, 400, "M 2 EF_CONSTRUCTION 0 EF_RUNTIME 1");
  EXPECT_LT(recall("*", 10, ""), 0.9);
  EXPECT_EQ(recall("*", 10, "EF_RUNTIME 99999999999"), 1);
  const std::uint64_t searches = graph().searches();
  EXPECT_EQ(ask("*=>[KNN 10 @g $q]=>{$EF_RUNTIME: 1000}", point(0)).elements.at(0).integer, 10);
  EXPECT_EQ(graph().searches(), searches);
  for (const std::string option : {"EF_RUNTIME x", "HYBRID_POLICY x"}) {
    EXPECT_THAT(ask("*=>[KNN 10 @g $q " + option + "]", point(0)).text, ::testing::StartsWith("Invalid attribute"));
  }
  const std::size_t narrow = rig_->index().memory();
  create(false, 10, "M 4000000000 EF_CONSTRUCTION 4000000000");
  EXPECT_EQ(graph().options().degree, GraphOptions::kDegreeMax);
  EXPECT_GT(rig_->index().memory(), graph().nodes().memory());
  EXPECT_LT(rig_->index().memory(), 2 * narrow + (256 << 10));
  while (!rig_->index().free_some(100)) {
  }
}

}  // namespace
}  // namespace redraft::search::testing
