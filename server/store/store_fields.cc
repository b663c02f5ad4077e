// Expiry of hash fields: maintains the index of hashes by expiry time, and frees the expired fields.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

constexpr std::size_t kFieldsForOneKey = 8;  // freeing this many fields costs about as much as freeing one key

Hash& hash_of(const Key& key) {
  return *static_cast<Hash*>(key.object());
}

}  // namespace

void Store::fields_expire(std::uint32_t db, std::string_view name) {
  const Place found = place(db, name);
  ensure(static_cast<bool>(found), "a field of a key that exists got a deadline");
  Key& key = *found.key();
  report_key(*found.database, key);
  ExpiringFields& fields = hash_of(key).expiring();
  Deadlines& deadlines = found.database->field_deadlines;
  if (fields.held() == 0) {  // no field of the hash has a TTL any more
    // A hash that is in the expiry index keeps its empty ExpiringFields until its time in the index comes. Any other
    // hash drops them now, because it has no expiry time under which it could be indexed.
    if (!key.fields_expire()) hash_of(key).drop_expiring();
    return;
  }
  if (key.fields_expire()) {
    if (fields.listed() <= fields.earliest_ms()) return;
    deadlines.erase(key);
  }
  fields.relist();
  KeyBlock::set_fields_expire(key, true);
  deadlines.insert(key);
}

std::uint64_t Store::count_keys_with_expiring_fields(std::uint32_t db) const {
  constexpr std::size_t kExaminedMax = 10'000;
  const Deadlines& deadlines = databases_[db]->field_deadlines;
  if (deadlines.size() > kExaminedMax) return deadlines.size();
  std::uint64_t count = 0;
  for (auto at = deadlines.from(0); !at.at_end(); at.advance())
    count += hash_of(at.key()).expiring().held() != 0 ? 1U : 0U;
  return count;
}

void Store::for_each_with_expiring_fields(std::uint32_t db, const std::function<bool(const Key&)>& visit) const {
  for (auto at = databases_[db]->field_deadlines.from(0); !at.at_end() && visit(at.key());) at.advance();
}

std::uint64_t Store::next_change_ms(const Key& key, std::uint64_t clock_ms) {
  const std::uint64_t fields = key.fields_expire() ? hash_of(key).expiring().next_after(clock_ms) : 0;
  if (fields == 0 || key.deadline_ms() == 0) return std::max(fields, key.deadline_ms());
  return std::min(fields, key.deadline_ms());
}

// Frees expired hash fields, with about as much work as freeing `count` keys. A hash that still has expired fields
// afterwards returns to the front of the expiry index.
std::size_t Store::expire_fields(std::uint32_t db, std::size_t count) {
  Deadlines& deadlines = databases_[db]->field_deadlines;
  std::size_t freed = 0;
  while (Key* const key = freed < count ? first_due(deadlines) : nullptr) {
    freed += expire_fields_of(db, *key, count - freed);
  }
  return freed;
}

std::size_t Store::expire_fields_of(std::uint32_t db, Key& key, std::size_t count) {
  std::vector<std::string> fields = hash_of(key).expiring().due_names(count * kFieldsForOneKey);
  const std::size_t work = std::max<std::size_t>((fields.size() + kFieldsForOneKey - 1) / kFieldsForOneKey, 1);
  free_fields(db, key, std::move(fields), LastFieldEvents::kHexpiredAndDel);
  return work;
}

// Returns the key if it is a hash that holds expired fields and whose own expiry time has not passed.
Key* Store::with_due_fields(std::uint32_t db, std::string_view name) const {
  const std::uint64_t until_ms = clock_.expired_until();
  const Deadlines& deadlines = databases_[db]->field_deadlines;
  if (clock_.follows || deadlines.empty() || deadlines.earliest_ms() > until_ms) return nullptr;
  const Place found = place(db, name);
  if (!found || !found.key()->fields_expire()) return nullptr;
  const auto is_due = [until_ms](std::uint64_t deadline_ms) { return deadline_ms != 0 && deadline_ms <= until_ms; };
  Key* const key = found.key();
  return !is_due(key->deadline_ms()) && is_due(hash_of(*key).expiring().earliest_ms()) ? key : nullptr;
}

void Store::expire_named_fields(std::uint32_t db, std::string_view name, std::span<const std::string_view> words,
                                std::size_t stride, LastFieldEvents events) {
  if (shared_.journal != nullptr) save_key(db, name, place(db, name));
  Key* const key = with_due_fields(db, name);
  if (key == nullptr) return;
  std::vector<std::string> fields;
  for (std::size_t i = 0; i < words.size() && fields.size() < kNotedMax; i += stride) fields.emplace_back(words[i]);
  free_fields(db, *key, std::move(fields), events);
}

void Store::note_named_fields(std::uint32_t db, std::string_view name, std::span<const std::string_view> fields,
                              LastFieldEvents events) {
  if (!notes_expired_ || noted_expired_.size() >= kNotedMax || with_due_fields(db, name) == nullptr) return;
  fields = fields.first(std::min(fields.size(), kNotedMax));
  noted_expired_.push_back({db, std::string(name), {fields.begin(), fields.end()}, events});
}

// Reports the fields of an expired hash that a command deletes or replaces.
void Store::tell_hash_expired(std::uint32_t db, const Key& key) const {
  if (!on_fields_expired_) return;
  const ExpiringFields& fields = hash_of(key).expiring();
  const std::vector<std::string> names = fields.due_names(fields.held() <= kNotedMax ? kNotedMax : 0);
  on_fields_expired_(db, key.name(), names, {.count = fields.held(), .key_deleted = true});
}

// Frees and reports those of `fields` that have expired, and updates the expiry index.
void Store::free_fields(std::uint32_t db, Key& key, std::vector<std::string> fields, LastFieldEvents events) {
  Deadlines& deadlines = databases_[db]->field_deadlines;
  const Place found = place(db, key.name());
  before_change(*found.database, found.slot, *found.at.leaf);
  note_mutation(db, key.name());
  report_key(*found.database, key);
  Hash& hash = hash_of(key);
  std::vector<std::string> names;
  deadlines.erase(key);
  KeyBlock::set_fields_expire(key, false);
  for (std::string& field : fields) {
    if (hash.expiring().free_if_due(field)) names.push_back(std::move(field));
  }
  const bool last = hash.held() == 0;
  if (!names.empty() && on_fields_expired_) on_fields_expired_(db, key.name(), names, {names.size(), last, events});
  relist_fields(found);
}

// Puts a hash that has lost fields back into the expiry index, or deletes it if it has none left.
void Store::relist_fields(const Place& place) {
  Key& key = *place.key();
  Hash& hash = hash_of(key);
  if (hash.held() == 0) {
    erase(place, false);
  } else if (hash.expiring().held() == 0) {
    hash.drop_expiring();
  } else {
    hash.expiring().relist();
    KeyBlock::set_fields_expire(key, true);
    place.database->field_deadlines.insert(key);
  }
}

}  // namespace redraft::store
