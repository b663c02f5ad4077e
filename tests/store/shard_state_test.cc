#include "server/store/shard_state.h"

#include <gtest/gtest.h>

#include <bitset>
#include <memory>
#include <string>

#include "base/random.h"
#include "server/store/restorer.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

using SlotModel = std::bitset<kSlotCount>;

// Returns a few ranges near both ends of the slots, so that they often touch and overlap.
SlotSet random_slots(Random& random, SlotModel& model) {
  SlotSet slots;
  for (int left = random.below(6); left > 0; --left) {
    const std::uint32_t first = random.below(40U) + (random.below(2) == 0 ? 0 : kSlotCount - 40);
    const std::uint32_t last = std::min(first + random.below(8U), kSlotCount - 1);
    slots.add({first, last});
    for (std::uint32_t slot = first; slot <= last; ++slot) model.set(slot);
  }
  return slots;
}

SlotModel model_of(const SlotSet& slots) {
  SlotModel model;
  for (const std::uint32_t slot : slots.slots()) model.set(slot);
  return model;
}

TEST(SlotSet, AgreesWithABitSet) {
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    SlotModel left_model;
    SlotModel right_model;
    SlotSet left = random_slots(random, left_model);
    const SlotSet right = random_slots(random, right_model);
    ASSERT_EQ(left.intersects(right), (left_model & right_model).any());
    const bool adds = random.below(2) == 0;
    adds ? left.add(right) : left.remove(right);
    const SlotModel expected = adds ? left_model | right_model : left_model & ~right_model;
    ASSERT_EQ(model_of(left), expected);
    ASSERT_EQ(left.count(), expected.count());
    for (std::uint32_t slot = 0; slot < 50; ++slot) ASSERT_EQ(left.contains(slot), expected[slot]);
    for (std::size_t i = 1; i < left.ranges().size(); ++i)
      ASSERT_GT(left.ranges()[i].first, left.ranges()[i - 1].last + 1);
  }
}

TEST(LockTable, KeysAndSlotsExcludeEachOther) {
  SlotSet slot_of_a;
  slot_of_a.add(slot_of("a"));
  const Lock on_key{.keys = {"a"}};
  const Lock on_slot{.kind = Lock::Kind::kExport, .slots = slot_of_a};
  LockTable locks;
  locks.add({1, 1, 1}, on_key);
  EXPECT_TRUE(locks.conflicts_with(on_key));
  EXPECT_TRUE(locks.conflicts_with(on_slot));
  EXPECT_FALSE(locks.conflicts_with({.keys = {"{a}b"}}));
  locks.remove({1, 1, 1});
  locks.add({1, 1, 2}, on_slot);
  EXPECT_TRUE(locks.conflicts_with({.keys = {"{a}b"}}));
  locks.remove({1, 1, 2});

  // An unfinished import reserves its slots, but makes no client wait.
  locks.add({1, 1, 3}, {.kind = Lock::Kind::kImporting, .slots = slot_of_a});
  EXPECT_TRUE(locks.conflicts_with(on_slot));
  EXPECT_FALSE(locks.blocks_key("a", slot_of("a")));
  EXPECT_FALSE(locks.blocks_any());
}

TEST(LockTable, ALockOnDefinitionsBlocksOnlyItsOwnKeys) {
  LockTable locks;
  SlotSet all_slots;
  all_slots.add({0, kSlotCount - 1});
  const Lock on_definitions{.kind = Lock::Kind::kDefinitions, .keys = {"reserved"}};
  locks.add({1, 1, 1}, on_definitions);
  EXPECT_FALSE(locks.blocks_any());
  EXPECT_FALSE(locks.blocks_part_of(slot_of("reserved")));
  EXPECT_FALSE(locks.conflicts_with({.kind = Lock::Kind::kExport, .slots = all_slots}));
  EXPECT_TRUE(locks.conflicts_with(on_definitions));
  EXPECT_TRUE(locks.conflicts_with({.kind = Lock::Kind::kExport, .keys = {"reserved"}, .slots = all_slots}));
  locks.remove({1, 1, 1});

  locks.add({1, 1, 2}, {.kind = Lock::Kind::kDefinitions, .keys = {"a", "reserved"}});
  EXPECT_TRUE(locks.blocks_any());
  EXPECT_TRUE(locks.blocks_part_of(slot_of("a")));
  locks.remove({1, 1, 2});
  EXPECT_FALSE(locks.blocks_part_of(slot_of("a")));

  locks.add({1, 1, 3}, {.kind = Lock::Kind::kExport, .slots = all_slots});
  EXPECT_FALSE(locks.conflicts_with(on_definitions));
}

std::unique_ptr<Store> finish_snapshot(Store& store, Restorer& restorer) {
  for (bool more = true; more;) {
    std::string piece;
    more = store.walk(piece);
    EXPECT_TRUE(restorer.add(piece).ok());
  }
  Result<std::unique_ptr<Store>> restored = restorer.finish();
  EXPECT_TRUE(restored.ok());
  return restored.ok() ? std::move(*restored) : nullptr;
}

// Some slots leave and others arrive at a random point of a snapshot. The snapshot must hold the earlier state, from
// which the same two steps lead to the same later state.
TEST(MovingSlots, SnapshotHoldsTheStateAtItsStart) {
  NoBreather nobody;
  SlotSet leaving;
  SlotSet arriving;
  leaving.add({0, 4000});
  arriving.add({12000, kSlotCount - 1});
  const auto move_slots = [&](Store& store) {
    store.drop_slots(leaving);
    store.shards().slots.hand_over(leaving, 2);
    store.adopt_staged_slots(arriving);
    for (const std::uint32_t slot : arriving.slots()) store.shards().slots.serve(slot, 2, 1);
  };
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Random random(seed);
    Store store({.databases = 2, .hash_seed = seed});
    store.begin_entry(1, 100);
    store.shards().slots.activate(true);
    store.shards().slots.hand_over(arriving, 3);
    store.shards().locks.add({3, 1, 1}, {.kind = Lock::Kind::kImported, .index = 1, .slots = arriving});
    store.shards().decisions[{1, 1, 1}] = {7, {{2, {5, "work"}}}};
    store.shards().add_job(2, leaving, 100);
    std::uint64_t staying = 0;
    std::uint64_t lasting = 0;
    for (int i = 0; i < 3000; ++i) {
      const std::string key = (i % 3 == 0 ? "{" + std::to_string(i % 7) + "}" : "") + std::to_string(i);
      const std::uint32_t db = random.below(2U);
      const std::uint64_t deadline_ms = random.below(2) == 0 ? 0 : 200 + random.below(50U);
      store.set_string(arriving.contains(slot_of(key)) ? store.staged(db) : db, key, "value", deadline_ms);
      if (leaving.contains(slot_of(key))) continue;
      ++staying;
      if (deadline_ms == 0) ++lasting;
    }
    const std::string before = store.digest(nobody);

    Restorer restorer;
    store.begin_walk();
    for (int left = random.below(8); left > 0; --left) {
      std::string piece;
      ASSERT_TRUE(store.walk(piece, 4096));
      ASSERT_TRUE(restorer.add(piece).ok());
    }
    move_slots(store);
    store.free_some(~std::size_t{0});
    const std::unique_ptr<Store> restored = finish_snapshot(store, restorer);
    ASSERT_NE(restored, nullptr);
    EXPECT_EQ(restored->digest(nobody), before);
    EXPECT_EQ(restored->shards().decisions.begin()->second.parts.at(2).work, "work");
    move_slots(*restored);
    EXPECT_EQ(restored->digest(nobody), store.digest(nobody));

    EXPECT_EQ(store.counts(0).keys + store.counts(1).keys, staying);
    store.begin_entry(2, 300);
    store.expire_due(staying);
    EXPECT_EQ(store.counts(0).keys + store.counts(1).keys, lasting);
  }
}

// Some commands, such as PFDEBUG, store a value without touching the key for WATCH.
TEST(MovingSlots, EveryStoredValueIsReportedAsAMutation) {
  struct Counter final : MutationObserver {
    void key_mutated(std::uint32_t, std::string_view, bool) override { ++count; }
    void database_mutated() override {}
    int count = 0;
  } counter;
  Store store({});
  store.observe_mutations(&counter);
  store.set_string(0, "key", "first", 0);
  store.set_string(0, "key", "other", 0);
  store.set_raw_string(0, "key", "raw", 0);
  store.set_integer(0, "key", 1, 0);
  store.set_integer(0, "key", 2, 0);
  EXPECT_EQ(counter.count, 5);
}

TEST(MovingSlots, OnceIdsAreExportedInPiecesAndOnlyOnce) {
  IdempotencyTable source;
  IdempotencyTable target;
  IdempotencyTable::ExportCursor cursor;
  const auto copy_all = [&] {
    std::size_t bytes = 0;
    for (bool complete = false; !complete;) {
      const std::string piece = source.export_ids(cursor, 100, complete);
      EXPECT_TRUE(target.import_ids(piece));
      bytes += piece.size();
    }
    return bytes;
  };
  for (std::uint64_t i = 0; i < 200; ++i) {
    source.add({5000 + i % 5 * 1000, i}, i + 1, false, ":" + std::to_string(i) + "\r\n");
    if (i % 70 == 0) copy_all();
  }
  copy_all();
  EXPECT_EQ(copy_all(), 1U);
  for (std::uint64_t i = 0; i < 200; ++i) {
    IdempotencyTable::Answer answer;
    ASSERT_EQ(target.look_up({5000 + i % 5 * 1000, i}, 9000, answer), IdempotencyTable::Use::kAnswered);
    EXPECT_EQ(answer.index, i + 1);
    EXPECT_EQ(answer.reply, ":" + std::to_string(i) + "\r\n");
  }
}

}  // namespace
}  // namespace redraft::store
