#include "server/search/vector/graph.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "server/search/vector/graph_cache.h"
#include "tests/search/vector/random_vectors.h"

namespace redraft::search {
namespace {

using NodeState = GraphNodes::State;
constexpr GraphOptions kSmallGraph{.degree = 6, .build_width = 24};

// A vector field with a graph, and the slots of its documents.
struct GraphField {
  explicit GraphField(VectorSpace space, GraphOptions options = kSmallGraph) : vectors(space), graph(vectors, options) {
    graph.set_vectors_min(1);
  }

  VectorSlot add(const Vector& vector) {
    ++last_id;
    return slots[last_id] = nodes.add(vector, last_id);
  }
  void remove(std::uint64_t id) { nodes.remove(slots.extract(id).mapped(), id); }
  void remove_any(Random& random) {
    const auto at = slots.lower_bound(random.below(last_id + 1));
    remove((at == slots.end() ? slots.begin() : at)->first);
  }
  Vector draw(Random& random) const {
    return *Vector::from_numbers(vectors.space(), random_numbers(vectors.space(), random));
  }
  void fill(std::size_t count, Random& random) {
    for (std::size_t i = 0; i < count; ++i) add(draw(random));
  }
  void build() {
    while (graph.work_is_left()) graph.work(1000);
  }
  void copy_vectors(const GraphField& other) {
    for (auto at = other.slots.rbegin(); at != other.slots.rend(); ++at) add(other.vectors.vector_at(at->second));
  }

  std::string save() const {
    std::string bytes;
    for (GraphWriter writer(graph); writer.write_block(bytes);) {
    }
    return bytes;
  }
  bool load(std::string_view bytes) {
    GraphReader reader(graph);
    for (GraphReader::Outcome outcome; (outcome = reader.read_block()) != GraphReader::Outcome::kDone;) {
      if (outcome == GraphReader::Outcome::kMore) continue;
      if (outcome == GraphReader::Outcome::kUnusable || bytes.empty()) return reader.abandon(), false;
      reader.feed(bytes.substr(0, 1000));
      bytes.remove_prefix(std::min<std::size_t>(bytes.size(), 1000));
    }
    return true;
  }

  // Returns the share of the ten nearest vectors that searches find. A search that fails finds none.
  double recall(Random& random, std::size_t width, std::size_t queries = 20) const {
    std::size_t hits = 0;
    for (std::size_t i = 0; i < queries; ++i) {
      const Vector query = draw(random);
      std::multiset<double> exact, found;
      for (const auto& [id, slot] : slots) exact.insert(vectors.distance(query, slot));
      GraphSearch search(nodes, query, graph.plan(10, width, 1, 1, true).value());
      for (auto outcome = GraphSearch::Outcome::kMore; outcome != GraphSearch::Outcome::kDone;) {
        std::size_t steps = 100;
        outcome = search.advance(found.size() < 10 ? VectorStore::kNoBound : *found.rbegin(), steps);
        if (outcome == GraphSearch::Outcome::kFailed) return 0;
        if (outcome == GraphSearch::Outcome::kFound) found.insert(search.found().distance);
        if (found.size() > 10) found.erase(std::prev(found.end()));
      }
      hits += std::ranges::count_if(found, [&](double each) { return each <= *std::next(exact.begin(), 9); });
    }
    return static_cast<double>(hits) / static_cast<double>(10 * queries);
  }

  void check_invariants() const {
    std::set<VectorSlot> owned;
    for (const auto& [id, slot] : slots) owned.insert(slot);
    std::map<VectorSlot, std::size_t> in_degrees;
    std::size_t linked = 0, pending = 0;
    for (VectorSlot slot = 0; slot < nodes.slot_end(); ++slot) {
      const NodeState state = nodes.state(slot);
      ASSERT_EQ(owned.contains(slot), state == NodeState::kUnlinked || state == NodeState::kLinked);
      ASSERT_TRUE(nodes.is_pending(slot) ? owned.contains(slot) : state != NodeState::kUnlinked);
      pending += nodes.is_pending(slot) ? 1 : 0;
      linked += state >= NodeState::kLinked ? 1 : 0;
      if (state < NodeState::kLinked || nodes.entry() == kNoVectorSlot) continue;
      for (std::size_t level = 0; level <= nodes.level(slot); ++level) {
        for (const VectorSlot target : nodes.links(slot, level)) {
          ASSERT_TRUE(target != slot && nodes.state(target) >= NodeState::kLinked && nodes.level(target) >= level);
          if (level == 0) ++in_degrees[target];
        }
      }
    }
    for (const auto& [slot, count] : in_degrees) ASSERT_EQ(nodes.in_degree(slot), count);
    ASSERT_EQ(nodes.live_count(), owned.size());
    ASSERT_EQ(nodes.linked_count(), linked);
    ASSERT_EQ(nodes.pending_count(), pending);
  }

  VectorStore vectors;
  Graph graph;
  GraphNodes& nodes = graph.nodes();
  std::map<std::uint64_t, VectorSlot> slots;
  std::uint64_t last_id = 0;
};

TEST(Graph, FindsNeighborsOfEveryTypeAndMetric) {
  Random random(1);
  for (const VectorType type : kVectorTypes) {
    for (const Metric metric : {Metric::kL2, Metric::kIp, Metric::kCosine}) {
      GraphField field({type, metric, 5});
      field.fill(150, random);
      field.build();
      field.check_invariants();
      EXPECT_GE(field.recall(random, 40, 10), 0.95) << name_of(type) << " " << name_of(metric);
    }
  }
}

TEST(Graph, DefaultEffortKeepsItsRecallAndMemoryUnderChurn) {
  Random random(2);
  GraphField field({VectorType::kFloat32, Metric::kL2, 4});
  field.fill(1500, random);
  EXPECT_FALSE(field.graph.plan(10, 0, 1, 1, true));
  field.build();
  EXPECT_GE(field.recall(random, 0), 0.97);
  for (int i = 0; i < 900; ++i) {
    field.remove_any(random);
    field.fill(1, random);
    field.graph.work(300);  // less than the writes need
    ASSERT_LE(field.vectors.size(), 2000u);
  }
  field.build();
  field.check_invariants();
  EXPECT_LE(field.vectors.size(), 1500u * 10 / 9);
  EXPECT_GE(field.recall(random, 0), 0.97);
}

TEST(Graph, ScansWhereThatIsCheaper) {
  Random random(3);
  GraphField field({VectorType::kInt8, Metric::kL2, 64});
  field.fill(600, random);
  field.build();
  EXPECT_FALSE(field.graph.plan(10, 0, 600, 600, true)) << "random vectors of many dimensions need a scan";
  EXPECT_TRUE(field.graph.plan(10, 10, 600, 600, false));
  EXPECT_FALSE(field.graph.plan(10, 10, 30, 600, false)) << "a selective filter";
  EXPECT_FALSE(field.graph.plan(500, 10, 600, 600, false));
  EXPECT_FALSE(field.graph.plan(10, SIZE_MAX, 600, 600, false));
  field.graph.set_vectors_min(601);
  EXPECT_FALSE(field.graph.plan(10, 10, 600, 600, true));
}

TEST(Graph, ReconnectsAnEntryPointWithoutLinks) {
  Random random(7);
  GraphField field({VectorType::kFloat32, Metric::kL2, 4});
  field.fill(300, random);
  field.build();
  const VectorSlot entry = field.nodes.entry();
  for (std::size_t level = 0; level <= field.nodes.level(entry); ++level) field.nodes.set_links(entry, level, {});
  field.nodes.set_pending(entry, true);
  field.build();
  EXPECT_GE(field.recall(random, 40), 0.97);
}

// The upper planes of these vectors are all equal.
TEST(Graph, TellsVectorsApartThatDifferOnlyInTheirLowBits) {
  Random random(4);
  GraphField field({VectorType::kFloat32, Metric::kL2, 96});
  std::vector<Vector> all;
  for (int i = 0; i < 200; ++i) {
    std::vector<double> numbers(96, 1024);
    for (int j = 0; j < 3; ++j) numbers[j] += random.below(1000) / 1000.0;
    field.add(all.emplace_back(*Vector::from_numbers(field.vectors.space(), numbers)));
  }
  field.build();
  for (const Vector& vector : all) {
    GraphSearch search(field.nodes, vector, {.count = 1, .width = 10});
    std::size_t steps = SIZE_MAX;
    ASSERT_EQ(search.advance(VectorStore::kNoBound, steps), GraphSearch::Outcome::kFound);
    EXPECT_EQ(search.found().distance, 0);
  }
}

TEST(Graph, StoresEqualVectorsOnceAndRevivesDeletedOnes) {
  Random random(5);
  GraphField field({VectorType::kFloat32, Metric::kCosine, 100});
  field.fill(50, random);
  const Vector common = field.draw(random);
  const VectorSlot slot = field.add(common);
  for (int i = 0; i < 600; ++i) ASSERT_EQ(field.add(common), slot);
  field.build();
  EXPECT_EQ(field.vectors.size(), 51u);
  std::vector<VectorStore::Owner> owners;
  VectorStore::Owner from = field.vectors.list_owners(slot, 0, owners);
  field.remove(51);  // the listing must not lose the owner that moves up
  while (from != VectorStore::kNoOwner) from = field.vectors.list_owners(slot, from, owners);
  EXPECT_EQ(std::set(owners.begin(), owners.end()).size(), 601u);
  while (field.slots.size() > 50) field.remove(field.slots.rbegin()->first);
  EXPECT_EQ(field.nodes.state(slot), NodeState::kDeleted);
  EXPECT_EQ(field.add(common), slot);
  EXPECT_FALSE(field.graph.work_is_left());
  field.check_invariants();
}

// Writes and searches fall between any two pieces of the background work. The long vectors fill several chunks.
TEST(Graph, StaysConsistentUnderGeneratedWrites) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const VectorSpace space{kVectorTypes[seed % 6], static_cast<Metric>(seed % 3), seed == 7 ? 8000u : 3u};
    GraphField field(space, {.degree = random.below(5u), .build_width = random.below(10u)});
    const Vector query = field.draw(random);
    std::optional<GraphSearch> search;
    std::uint64_t generation = 0;
    for (int step = 0; step < (seed == 7 ? 250 : 1500); ++step) {
      const bool shrinks = step / 125 % 3 == 2 || (seed == 7 && step > 125);
      if (random.below(10) < (shrinks ? 1 : 8))
        field.add(random.below(8) == 0 ? random_bits(space, random) : field.draw(random));
      if (random.below(10) == 0) field.add(query);
      for (int i = random.below(shrinks ? 4 : 2); i > 0 && !field.slots.empty() && (shrinks || step % 2 == 0); --i) {
        field.remove_any(random);
      }
      field.graph.work(random.below(seed == 7 ? 5000 : 300));
      if (std::exchange(generation, field.graph.generation()) != field.graph.generation()) search.reset();
      if (!search && field.nodes.entry() != kNoVectorSlot) search.emplace(field.nodes, query, GraphEffort{5, 20});
      std::size_t steps = 5;
      if (search && search->advance(VectorStore::kNoBound, steps) == GraphSearch::Outcome::kFailed) search.reset();
      if (step % 25 == 0) field.check_invariants();
      if (HasFatalFailure()) return;
    }
    while (!field.slots.empty()) field.remove_any(random);
    field.build();
    EXPECT_EQ(field.vectors.size(), 0u);
    EXPECT_LT(field.nodes.memory(), 4096u);
  }
}

class GraphCache : public ::testing::Test {
 protected:
  GraphCache() {
    saved_.fill(400, random_);
    saved_.build();
    bytes_ = saved_.save();
  }

  Random random_{6};
  const VectorSpace space_{VectorType::kFloat32, Metric::kL2, 4};
  GraphField saved_{space_};
  std::string bytes_;
};

TEST_F(GraphCache, RestoresTheGraphInOtherSlots) {
  GraphField field(space_);
  field.copy_vectors(saved_);
  ASSERT_TRUE(field.load(bytes_));
  field.check_invariants();
  EXPECT_FALSE(field.graph.work_is_left());
  EXPECT_FALSE(field.graph.is_worth_saving());
  EXPECT_GE(field.recall(random_, 30), 0.97);
}

TEST_F(GraphCache, AStaleFileSavesMostOfTheWork) {
  for (int i = 0; i < 60; ++i) saved_.remove_any(random_);
  saved_.fill(60, random_);
  GraphField field(space_);
  field.copy_vectors(saved_);
  ASSERT_TRUE(field.load(bytes_));
  field.check_invariants();
  EXPECT_GE(field.graph.backlog(), 50u);
  field.build();
  EXPECT_LT(field.graph.insertions(), 150u);
  EXPECT_GE(field.recall(random_, 30), 0.97);
}

TEST_F(GraphCache, AFileOfOtherVectorsOrParametersIsRefused) {
  GraphField other_vectors(space_), other_degree(space_, {.degree = 7});
  other_vectors.fill(400, random_);
  other_degree.copy_vectors(saved_);
  EXPECT_FALSE(other_vectors.load(bytes_));
  EXPECT_FALSE(other_degree.load(bytes_));
}

TEST_F(GraphCache, ACorruptFileLeavesNoLinks) {
  for (int i = 0; i < 30; ++i) {
    std::string bytes = bytes_;
    const std::size_t at = random_.below(bytes.size());
    i % 2 == 0 ? bytes.resize(at) : static_cast<void>(bytes[at] ^= 0x10);
    GraphField field(space_);
    field.copy_vectors(saved_);
    ASSERT_FALSE(field.load(bytes)) << at;
    field.graph.set_vectors_min(SIZE_MAX);
    field.build();
    field.check_invariants();
    ASSERT_EQ(field.nodes.linked_count(), 0u);
  }
}

}  // namespace
}  // namespace redraft::search
