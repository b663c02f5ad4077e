// Tells whether a watched key has changed.

#include "server/store/store.h"

namespace redraft::store {

bool Store::has_moved_since(std::string_view name, std::uint64_t index) const {
  if (!shards_.active()) return false;
  const SlotTable::Slot& slot = shards_.slots.at(slot_of(name));
  return !slot.served || slot.arrived > index;
}

bool Store::changed_since(std::uint32_t db, std::string_view name, std::uint64_t index) const {
  return has_moved_since(name, index) || watch_table_.changed_since(db, watch_hash(db, name), index);
}

// As in Redis, a flush or a swap changes only the keys that exist before or after it. A key that a swap has brought may
// be gone again without a trace.
Change Store::change_since(std::uint32_t db, std::string_view name, std::uint64_t index, bool existed,
                           std::vector<ChangeHistory::Question>& questions) const {
  if (has_moved_since(name, index)) return Change::kUnknown;
  if (watch_table_.database_changed_since(db, index)) {
    const Key* const key = peek(db, name);
    if (existed || (key != nullptr && !expired(*key))) return Change::kYes;
    questions.push_back({ChangeHistory::replacement_hash(db), index, Change::kUnknown});
  }
  const std::uint64_t hash = watch_hash(db, name);
  if (watch_table_.place_changed_since(hash, index)) questions.push_back({hash, index, Change::kYes});
  return Change::kNo;
}

std::size_t Store::watch_place(std::uint32_t db, std::string_view name) const {
  return WatchTable::place_of(watch_hash(db, name));
}

}  // namespace redraft::store
