// The catalog, and the changes to a store that no client's command makes: staged databases and moving slots.

#include "server/search/indexes.h"

#include "base/random.h"
#include "server/search/catalog.h"
#include "server/store/store.h"
#include "tests/replica/search/replies.h"

namespace redraft::search {
namespace {

Status change(store::Store& store, const std::string& line) {
  const std::vector<std::string> words = testing::words_of(line);
  return change_catalog(store, std::vector<std::string_view>(words.begin(), words.end()));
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
  Indexes indexes_{nobody_};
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

TEST_F(DerivedIndexes, ACatalogIsCopiedAsBytesOrAsCommands) {
  ASSERT_TRUE(change(store_, "FT.ALTER i SCHEMA ADD n NUMERIC SORTABLE").ok());
  ASSERT_TRUE(change(store_, "FT.ALIASADD a i").ok());
  const std::string bytes = encode_catalog(store_);
  store::Store copy({.databases = 2, .hash_seed = 1});
  EXPECT_NE(copy.digest(nobody_), store_.digest(nobody_));
  for (const std::vector<std::string>& words : catalog_commands(store_)) {
    EXPECT_TRUE(change_catalog(copy, std::vector<std::string_view>(words.begin(), words.end())).ok());
  }
  EXPECT_EQ(encode_catalog(copy), bytes);

  const std::uint64_t index_id = settled().index_id;
  EXPECT_FALSE(replace_catalog(store_, bytes.substr(0, bytes.size() - 1)).ok());
  EXPECT_EQ(encode_catalog(store_), bytes);
  EXPECT_TRUE(replace_catalog(store_, bytes).ok());
  EXPECT_EQ(settled().index_id, index_id);
}

TEST_F(DerivedIndexes, TheCatalogIsLimited) {
  const std::string alias(kCatalogBytesMax / 2, 'a');
  EXPECT_TRUE(change(store_, "FT.ALIASADD " + alias + "1 i").ok());
  EXPECT_FALSE(change(store_, "FT.ALIASADD " + alias + "2 i").ok());
  EXPECT_TRUE(change(store_, "FT.ALIASUPDATE " + alias + "1 i").ok());
}

}  // namespace
}  // namespace redraft::search
