// The part of Store that frees expired keys.

#include <algorithm>
#include <array>
#include <utility>

#include "base/prefetch.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

constexpr std::size_t kLazyFieldWork = 4;  // a read frees a hash's expired fields with the work of this many keys

}  // namespace

void Store::pause_expiry(bool paused) {
  if (paused == expiry_paused()) return;
  if (!paused && waiters_.any()) mark_expiring(clock_.paused_ms, clock_.applied_ms);
  set_setting(kExpiryPaused, std::to_string(paused ? std::max<std::uint64_t>(clock_.applied_ms, 1) : 0));
}

std::uint64_t Store::next_deadline(bool past_retained) const {
  std::uint64_t earliest = 0;
  if (clock_.follows) return earliest;
  for (const auto& database : databases_) {
    for (const Deadlines* deadlines : {&database->deadlines, &database->field_deadlines}) {
      if (deadlines->empty()) continue;
      std::uint64_t deadline = deadlines->earliest_ms();
      if (past_retained && deadline < deadlines->resume_ms) {
        const Deadlines::Position at = deadlines->from(deadlines->resume_ms);
        if (at.at_end()) continue;
        deadline = at.deadline_ms();
      }
      if (earliest == 0 || deadline < earliest) earliest = deadline;
    }
  }
  return earliest;
}

// Prefetches the keys that expire next. In a large store, cache misses are most of the cost of erasing a key.
void Store::prefetch_due(std::uint32_t db) const {
  std::array<const Key*, kPrefetchMax> keys;
  std::size_t count = 0;
  for (auto at = databases_[db]->deadlines.from(0);
       count < kPrefetchMax && !at.at_end() && at.deadline_ms() <= clock_.expired_until(); at.advance()) {
    redraft::prefetch(keys[count++] = &at.key(), kKeyWithShortValue);
  }
  std::array<KeyName, kPrefetchMax> names;
  for (std::size_t i = 0; i < count; ++i) names[i] = {.db = db, .name = keys[i]->name()};
  prefetch(std::span(names).first(count));
}

// Returns the first key of the index that is due and that no lock retains, or null.
Key* Store::first_due(Deadlines& deadlines) const {
  const std::uint64_t until_ms = clock_.expired_until();
  if (deadlines.empty() || deadlines.earliest_ms() > until_ms) return nullptr;
  if (!shards_.locks.retains(deadlines.earliest().name())) return &deadlines.earliest();
  for (auto at = deadlines.from(deadlines.resume_ms); !at.at_end() && at.deadline_ms() <= until_ms; at.advance()) {
    deadlines.resume_ms = at.deadline_ms();
    if (!shards_.locks.retains(at.key().name())) return &at.key();
  }
  deadlines.resume_ms = until_ms + 1;
  return nullptr;
}

std::size_t Store::expire_due(std::size_t count) {
  std::size_t freed = 0;
  if (clock_.follows) return freed;
  const bool locks_changed = std::exchange(lock_changes_, shards_.locks.changes()) != shards_.locks.changes();
  for (std::uint32_t db = 0; db < database_count(); ++db) {
    Database& database = *databases_[db];
    if (locks_changed) database.deadlines.resume_ms = database.field_deadlines.resume_ms = 0;
    while (const Key* const key = freed < count ? first_due(database.deadlines) : nullptr) {
      if (freed % kPrefetchMax == 0) prefetch_due(db);
      const std::string name(key->name());
      erase(place(db, name), false);
      ++freed;
    }
    if (freed < count) freed += expire_fields(db, count - freed);
  }
  return freed;
}

void Store::note_if_due(std::uint32_t db, const Key& key) const {
  const std::uint64_t due_ms = next_change_ms(key, 0);
  if (due_ms != 0 && due_ms <= clock_.expired_until() && !clock_.follows && noted_expired_.size() < kNotedMax) {
    noted_expired_.push_back({db, std::string(key.name())});
  }
}

void Store::expire_noted() {
  notes_expired_ = notes_while_iterating_ = false;
  for (NotedKey& noted : std::exchange(noted_expired_, {})) {
    if (clock_.follows || noted.db >= database_count()) continue;  // an entry has changed this since the read
    const Place found = place(noted.db, noted.name);
    if (!found) continue;  // it was noted twice
    if (shards_.locks.retains(noted.name)) continue;
    if (has_passed(found.key()->deadline_ms())) {
      erase(found, false);
    } else if (found.key()->fields_expire() && noted.fields.empty()) {
      expire_fields_of(noted.db, *found.key(), kLazyFieldWork);
    } else if (found.key()->fields_expire()) {
      free_fields(noted.db, *found.key(), std::move(noted.fields), noted.events);
    }
  }
}

}  // namespace redraft::store
