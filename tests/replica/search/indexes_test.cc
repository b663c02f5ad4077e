// The registry, and the changes to a store that no client's command makes: staged databases and moving slots.

#include "server/search/indexes.h"

#include "base/random.h"
#include "server/search/index/index_data.h"
#include "server/search/registry.h"
#include "server/store/store.h"
#include "tests/replica/search/replies.h"

namespace redraft::search {
namespace {

Status change(store::Store& store, const std::string& line) {
  const std::vector<std::string> words = testing::words_of(line);
  return change_registry(store, std::vector<std::string_view>(words.begin(), words.end()));
}

class DerivedIndexes : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(change(store_, "FT.CREATE i PREFIX 1 d: SCHEMA t TAG").ok());
    indexes_.attach(store_);
  }
  void add(std::uint32_t db, const std::string& name) { store_.create_hash(db, name).set("t", "a"); }
  Indexes::View settled() {
    indexes_.complete("i");
    return *indexes_.find("i");
  }

  store::NoBreather nobody_;
  std::uint64_t machine_bytes_ = 0;
  Indexes indexes_{nobody_, [this] { return machine_bytes_; }};
  store::Store store_{{.databases = 2, .hash_seed = 1}};
};

TEST_F(DerivedIndexes, StagedKeysAreFoundOnlyOnceTheyAreAdopted) {
  add(0, "d:old");
  add(store_.staged(0), "d:new");
  EXPECT_FALSE(settled().index->contains("d:new"));
  store_.adopt_staged();
  EXPECT_TRUE(settled().index->contains("d:new"));
  EXPECT_EQ(settled().index->document_count(), 1U);
}

TEST_F(DerivedIndexes, AMoveOfSlotsChangesOnlyTheirKeys) {
  store::SlotSet leaving;
  store::SlotSet arriving;
  leaving.add(store::slot_of("a"));
  arriving.add(store::slot_of("b"));
  for (int i = 0; i < 100; ++i) {
    add(0, "d:{a}" + std::to_string(i));
    add(store_.staged(0), "d:{b}" + std::to_string(i));
  }
  add(0, "d:{c}");
  const std::uint64_t index_id = settled().index_id;
  store_.drop_slots(leaving);
  EXPECT_FALSE(indexes_.find("i")->complete);
  EXPECT_EQ(settled().index->document_count(), 1U);
  store_.adopt_staged_slots(arriving);
  indexes_.work(1);
  EXPECT_FALSE(indexes_.find("i")->complete);
  EXPECT_EQ(settled().index->document_count(), 101U);
  EXPECT_EQ(settled().index_id, index_id);
}

TEST_F(DerivedIndexes, KeysThatChangeDuringABuildAreIndexed) {
  Random random(1);
  testing::KeySet present;
  const auto toggle = [&] {
    // One hash tag puts all keys into one trie, whose leaves split and merge under the build's cursor.
    const std::string name = "d:{a}" + std::to_string(random.below(1500));
    if (store_.remove(0, name)) return void(present.erase(name));
    add(0, name);
    present.insert(name);
  };
  for (int i = 0; i < 1000; ++i) toggle();
  ASSERT_TRUE(change(store_, "FT.ALTER i SCHEMA ADD u TAG").ok());
  for (indexes_.catch_up(); indexes_.work_is_left(); indexes_.work(400)) {
    for (int i = 0; i < 20; ++i) toggle();
  }
  EXPECT_EQ(settled().index->document_count(), present.size());
  for (const std::string& name : present) EXPECT_TRUE(settled().index->contains(name)) << name;

  drop_indexes(store_);
  for (indexes_.catch_up(); indexes_.work_is_left();) indexes_.work(400);
  EXPECT_EQ(indexes_.memory(), 0U);
}

TEST_F(DerivedIndexes, ALazyNodeIndexesARewrittenKeyOnceAndWithinTwoSeconds) {
  const Index& index = *settled().index;
  indexes_.set_lazy(true, 0);
  for (int i = 0; i < 10; ++i) {
    const std::string name = "d:" + std::to_string(i % 2);
    EXPECT_EQ(store_.remove(0, name), i >= 2);
    add(0, name);
    indexes_.work(1000);
  }
  indexes_.set_lazy(true, 1'999'999);
  EXPECT_FALSE(indexes_.work_is_left());
  EXPECT_FALSE(indexes_.find("i")->complete);
  EXPECT_EQ(indexes_.incomplete_count(), 0U);
  EXPECT_EQ(index.document_count(), 0U);
  for (indexes_.set_lazy(true, 2'000'000); indexes_.work_is_left();) indexes_.work(1);
  EXPECT_TRUE(indexes_.find("i")->complete);
  EXPECT_EQ(index.document_count(), 2U);
  EXPECT_EQ(settled().index->data().next_id(), 3U);
}

TEST_F(DerivedIndexes, DeferredKeysAreBoundedAndCaughtUpInSlicesUnderLoad) {
  const Index& index = *settled().index;
  std::uint64_t added = 0;
  const auto add_large = [&] {
    store_.create_hash(0, "d:" + std::to_string(++added)).set("x", std::string(100'000, 'x'));
  };
  indexes_.set_lazy(true, 0);
  for (int i = 0; i < 100; ++i) {
    add_large();
    indexes_.catch_up();
  }
  const std::uint64_t deferred = added - index.document_count();
  EXPECT_GE(deferred, 20U);
  EXPECT_LE(deferred, 42U);

  indexes_.set_lazy(false, 0);
  std::uint64_t slices = 0;
  for (; indexes_.work_is_left() && slices < 100; ++slices) {
    EXPECT_FALSE(indexes_.find("i")->complete);
    for (int i = 0; i < 3; ++i) add_large();
    indexes_.work(1000);
  }
  EXPECT_GE(slices, deferred / 2);
  EXPECT_LE(slices, deferred);
  EXPECT_TRUE(indexes_.find("i")->complete);
  EXPECT_EQ(index.document_count(), added);
}

TEST_F(DerivedIndexes, ASearchInAScriptSeesDeferredChanges) {
  add(0, "d:old");
  ASSERT_TRUE(settled().index->contains("d:old"));
  indexes_.set_lazy(true, 0);
  add(0, "d:new");
  ASSERT_TRUE(store_.remove(0, "d:old"));
  indexes_.catch_up();
  const Indexes::View view = settled();
  EXPECT_TRUE(view.complete && view.index->contains("d:new") && !view.index->contains("d:old"));
}

TEST_F(DerivedIndexes, ARegistryIsCopiedAsBytesOrAsCommands) {
  ASSERT_TRUE(change(store_, "FT.ALTER i SCHEMA ADD n NUMERIC SORTABLE").ok());
  ASSERT_TRUE(change(store_, "FT.ALIASADD a i").ok());
  const std::string bytes = encode_registry(store_);
  store::Store copy({.databases = 2, .hash_seed = 1});
  EXPECT_NE(copy.digest(nobody_), store_.digest(nobody_));
  for (const std::vector<std::string>& words : registry_commands(store_)) {
    EXPECT_TRUE(change_registry(copy, std::vector<std::string_view>(words.begin(), words.end())).ok());
  }
  EXPECT_EQ(encode_registry(copy), bytes);

  const std::uint64_t index_id = settled().index_id;
  EXPECT_FALSE(replace_registry(store_, bytes.substr(0, bytes.size() - 1)).ok());
  EXPECT_EQ(encode_registry(store_), bytes);
  EXPECT_TRUE(replace_registry(store_, bytes).ok());
  EXPECT_EQ(settled().index_id, index_id);
}

TEST_F(DerivedIndexes, OnlyHnswFieldsOfLevel4HaveGraphs) {
  const std::string field = " VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";
  const std::vector<std::string> create = testing::words_of("FT.CREATE h SCHEMA v" + field);
  store::Store old({.databases = 2, .hash_seed = 1});
  ASSERT_TRUE(change_registry(old, std::vector<std::string_view>(create.begin(), create.end()), Hnsw::kExact).ok());
  ASSERT_TRUE(change(store_, "FT.CREATE h SCHEMA v" + field).ok());
  EXPECT_TRUE(stored_definition(old, "h")->starts_with("\11FT.CREATE"));
  EXPECT_EQ(without_graph_mark(*stored_definition(store_, "h")), stored_definition(old, "h"));
  EXPECT_EQ(registry_commands(store_)[0], registry_commands(old)[0]);

  for (store::Store* each : {&old, &store_}) ASSERT_TRUE(change(*each, "FT.ALTER h SCHEMA ADD w" + field).ok());
  ASSERT_TRUE(change(store_, "FT.ALTER i SCHEMA ADD v" + field).ok());
  EXPECT_FALSE(load_definition(old, "h")->has_graphs);
  EXPECT_TRUE(load_definition(store_, "h")->has_graphs);
  EXPECT_NE(settled().index->graph(1), nullptr);
  ASSERT_TRUE(replace_registry(old, encode_registry(store_)).ok());
  EXPECT_TRUE(load_definition(old, "h")->has_graphs);
}

TEST_F(DerivedIndexes, OverlappingPrefixesIndexAKeyOnce) {
  add(0, "d:old");
  indexes_.catch_up();
  ASSERT_TRUE(change(store_, "FT.CREATE j PREFIX 5 d:o d: e d: d:n SCHEMA t TAG").ok());
  indexes_.complete("j");
  add(0, "d:new");
  add(0, "e");
  indexes_.catch_up();
  EXPECT_EQ(indexes_.find("j")->index->document_count(), 3U);
  EXPECT_EQ(indexes_.find("j")->index->data().next_id(), 4U);
}

TEST_F(DerivedIndexes, AnIndexThatDoesNotFitIsAbandonedUntilItIsRebuilt) {
  machine_bytes_ = 4 << 20;
  std::string wide = "FT.CREATE wide SCHEMA";
  for (int i = 0; i < 1024; ++i) wide.append(" f").append(std::to_string(i)).append(" TAG");
  ASSERT_TRUE(change(store_, wide).ok());
  for (int i = 0; i < 1000; ++i) {
    indexes_.catch_up();
    add(0, "d:" + std::to_string(i));
  }
  for (const bool restarts : {false, true}) {
    if (restarts) indexes_.attach(store_);
    indexes_.complete("wide");
    ASSERT_FALSE(indexes_.find("wide").ok());
    EXPECT_TRUE(indexes_.find("wide").error().message.starts_with("OOM "));
    EXPECT_EQ(settled().index->document_count(), 1000U);
    EXPECT_EQ(indexes_.incomplete_count(), 1U);
    EXPECT_EQ(indexes_.abandoned_count(), 1U);
    EXPECT_LT(indexes_.memory(), machine_bytes_ / 4);
  }
  for (int i = 100; i < 1000; ++i) store_.remove(0, "d:" + std::to_string(i));
  indexes_.attach(store_);
  indexes_.complete("wide");
  EXPECT_EQ(indexes_.find("wide")->index->document_count(), 100U);
}

TEST_F(DerivedIndexes, AKeyInManyIndexesYields) {
  struct Counter final : store::Breather {
    void breathe() override { ++breaths; }
    int breaths = 0;
  } counter;
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(change(store_, "FT.CREATE i" + std::to_string(i) + " SCHEMA t TAG").ok());
  Indexes many(counter);
  many.attach(store_);
  add(0, "key");
  many.catch_up();
  EXPECT_GT(counter.breaths, 0);
}

TEST_F(DerivedIndexes, TheRegistryIsLimited) {
  const std::string alias(kRegistryBytesMax / 2, 'a');
  EXPECT_TRUE(change(store_, "FT.ALIASADD " + alias + "1 i").ok());
  EXPECT_FALSE(change(store_, "FT.ALIASADD " + alias + "2 i").ok());
  EXPECT_TRUE(change(store_, "FT.ALIASUPDATE " + alias + "1 i").ok());
}

}  // namespace
}  // namespace redraft::search
