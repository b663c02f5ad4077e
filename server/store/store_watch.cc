// Records the changes of keys, and tells whether a watched key has changed.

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

// ---- Recording changes

void Store::touch(std::uint32_t db, std::string_view name) {
  const bool is_deferred = shared_.journal != nullptr && shared_.journal->defer_touch(db, name);
  if (rehearses_) return;
  ++change_count_;
  if (!is_deferred) announce_key(db, name);
  if (waiters_.any()) waiters_.mark_ready(db, name);
  if (effects_ != nullptr) effects_->key_changed(db, name);
  note_mutation(db, name, true);
}

// Tells WATCH, blocked reads and client-side caches of a change that is final.
void Store::announce_key(std::uint32_t db, std::string_view name) {
  const std::uint64_t hash = watch_hash(db, name);
  watch_table_.touch(hash, index_);
  change_history_.record(hash, index_);
  if (access_clock_.counts_only_changes()) {
    if (const Place found = place(db, name)) access_clock_.note_change(*found.key());
  }
  if (readers_ != nullptr) readers_->key_changed(db, name);
  if (watched_ != nullptr) watched_->key_changed(db, name);
  if (changes_ != nullptr) changes_->key_changed(db, name);
}

void Store::touch_database(std::uint32_t db, bool was_flushed) {
  if (rehearses_) return;
  ++change_count_;
  if (shared_.journal != nullptr) {
    shared_.journal->defer_database_touch(db, was_flushed);
  } else {
    announce_database(db, was_flushed);
  }
  if (waiters_.any()) waiters_.mark_database(db);
  if (effects_ != nullptr) effects_->database_changed(db);
  if (mutations_ != nullptr) mutations_->database_mutated();
}

void Store::announce_database(std::uint32_t db, bool was_flushed) {
  watch_table_.touch_database(db, index_);
  if (!was_flushed) change_history_.record(ChangeHistory::replacement_hash(db), index_);
  if (readers_ != nullptr) readers_->database_changed(db);
  if (watched_ != nullptr) watched_->database_changed(db);
  if (changes_ != nullptr) changes_->database_changed(db);
}

std::uint64_t Store::watch_hash(std::uint32_t db, std::string_view name) const {
  return db == 0 && is_known(name) ? known_hashes_.hash : hash_of(shared_.hash_seed + db, name);
}

}  // namespace redraft::store
