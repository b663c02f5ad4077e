// The part of Store that copies, adopts and drops whole slots when they move between shards.

#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/store/store.h"

namespace redraft::store {

std::uint64_t Store::scan_slot(std::uint32_t db, std::uint32_t slot, std::uint64_t cursor,
                               const std::function<void(const Key&)>& visit) const {
  KeyTrie::Leaf* const leaf = std::as_const(*databases_[db]).slot(slot).leaf_from(cursor, cursor);
  if (leaf == nullptr) return 0;
  for (std::uint32_t i = 0; i < leaf->count; ++i) {
    if (!expired(*leaf->items()[i])) visit(*leaf->items()[i]);
  }
  return cursor;
}

void Store::for_each_due(const std::function<void(std::uint32_t db, const Key&)>& visit) const {
  for (std::uint32_t db = 0; db < database_count(); ++db) {
    for (const Deadlines* deadlines : {&databases_[db]->deadlines, &databases_[db]->field_deadlines}) {
      for (auto at = deadlines->from(0); !at.at_end() && at.deadline_ms() <= clock_.expired_until(); at.advance()) {
        visit(db, at.key());
      }
    }
  }
}

// Returns the keys of `slots` that expire, or may have fields that expire, until that time. A name may occur twice.
std::vector<std::string> Store::due_keys(std::uint32_t db, const SlotSet& slots, std::uint64_t until_ms) {
  std::vector<std::string> names;
  Steps steps(shared_.breather);
  for (const Deadlines* deadlines : {&databases_[db]->deadlines, &databases_[db]->field_deadlines}) {
    for (auto at = deadlines->from(0); !at.at_end() && at.deadline_ms() <= until_ms; at.advance(), steps.step()) {
      if (slots.contains(slot_of(at.key().name()))) names.emplace_back(at.key().name());
    }
  }
  return names;
}

void Store::expire_slots(const SlotSet& slots) {
  constexpr std::size_t kFieldWorkPerStep = 32;
  Steps steps(shared_.breather);
  for (std::uint32_t db = 0; db < database_count() && !clock_.follows; ++db) {
    for (const std::string& name : due_keys(db, slots, clock_.expired_until())) {
      steps.step();
      for (; Key* const hash = with_due_fields(db, name); shared_.breathe()) {
        expire_fields_of(db, *hash, kFieldWorkPerStep);
      }
      if (const Place found = place(db, name); found && expired(*found.key())) erase(found, false);
    }
  }
}

void Store::drop_staged_until(const SlotSet& slots, std::uint64_t until_ms) {
  Steps steps(shared_.breather);
  for (std::uint32_t db = database_count(); db < databases_.size(); ++db) {
    for (const std::string& name : due_keys(db, slots, until_ms)) {
      steps.step();
      const Place found = place(db, name);
      if (!found) continue;
      Key& key = *found.key();
      if (key.has_deadline() && key.deadline_ms() <= until_ms) {
        erase(found, false);
      } else if (key.fields_expire()) {
        before_change(*found.database, found.slot, *found.at.leaf);
        found.database->field_deadlines.erase(key);
        KeyBlock::set_fields_expire(key, false);
        static_cast<Hash*>(key.object())->expiring().free_until(until_ms);
        relist_fields(found);
      }
    }
  }
}

// Moves a slot's whole trie into an empty slot of `to`. The work is proportional to the number of keys, because their
// expiry times move to the other database's index, and a snapshot in progress must first copy them.
void Store::move_slot(Database& from, Database& to, std::uint32_t slot, bool index_expiry) {
  if (std::as_const(from).slot(slot).size() == 0) return;
  ensure(std::as_const(to).slot(slot).size() == 0, "a slot's keys move into an empty slot");
  std::uint64_t cursor = 0;
  while (KeyTrie::Leaf* const leaf = from.slot(slot).leaf_from(cursor, cursor)) {
    before_change(from, slot, *leaf);
    const bool any_expires = !from.deadlines.empty() || !from.field_deadlines.empty();
    for (std::uint32_t i = 0; any_expires && i < leaf->count; ++i) {
      Key& key = *leaf->items()[i];
      if (key.has_deadline()) from.deadlines.erase(key);
      if (key.fields_expire()) from.field_deadlines.erase(key);
      if (index_expiry && key.has_deadline()) to.deadlines.insert(key);
      if (index_expiry && key.fields_expire()) to.field_deadlines.insert(key);
    }
    if (cursor == 0) break;
    shared_.breathe();
  }
  const std::uint64_t count = from.slot(slot).size();
  from.keys -= count;
  to.keys += count;
  to.slot(slot) = std::move(from.slot(slot));
}

void Store::discard_slots(std::uint32_t first_db, const SlotSet& slots) {
  // This also covers `adopt_staged_slots`, which drops the slots first.
  if (key_observer_ != nullptr && first_db == 0) key_observer_->slots_change(slots);
  const std::vector<std::uint32_t> numbers = slots.slots();
  for (std::uint32_t db = first_db; db < first_db + database_count() && db < databases_.size(); ++db) {
    if (databases_[db]->keys == 0) continue;
    auto garbage = std::make_unique<Database>();
    for (const std::uint32_t slot : numbers) move_slot(*databases_[db], *garbage, slot, false);
    if (garbage->keys == 0) continue;
    garbage->free_next = numbers.front();
    garbage_databases_.push_back(std::move(garbage));
  }
}

void Store::adopt_staged_slots(const SlotSet& slots) {
  drop_slots(slots);
  const std::vector<std::uint32_t> numbers = slots.slots();
  for (std::uint32_t db = 0; db < database_count(); ++db) {
    const std::uint32_t from = staged(db);
    if (databases_[from]->keys == 0) continue;
    for (const std::uint32_t slot : numbers) move_slot(*databases_[from], *databases_[db], slot, true);
  }
}

}  // namespace redraft::store
