#include "server/store/store.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/flatten.h"
#include "base/prefetch.h"
#include "resp/number.h"

namespace redraft::store {

std::uint64_t hash_of(std::uint64_t seed, std::string_view bytes) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

std::uint64_t KeyTraits::hash(std::uint64_t seed, const Key* key) {
  return hash_of(seed, key->name());
}

Store::Store(Options options) : database_count_(options.databases), watch_table_(options.databases) {
  shared_.hash_seed = options.hash_seed;
  for (std::uint32_t db = 0; db < options.databases; ++db) databases_.push_back(std::make_unique<Database>());
}

Store::~Store() {
  // The observers of a slot move may be gone, or belong to another thread if a snapshot has replaced this store.
  shared_.observer = nullptr;
  mutations_ = nullptr;
  key_observer_ = nullptr;
  end_walk();
  std::size_t all = ~std::size_t{0};
  for (auto& database : databases_) free_database(*database, all);
  for (auto& database : garbage_databases_) free_database(*database, all);
}

// ---- Time

void Store::begin_entry(std::uint64_t index, std::uint64_t clock_ms) {
  ensure(index > index_, "entries reach the store in their order, once each (pitfall G2)");
  index_ = index;
  if (waiters_.any() && clock_ms > clock_.applied_ms) mark_expiring(clock_.applied_ms, clock_ms);
  clock_.applied_ms = std::max(clock_.applied_ms, clock_ms);
  access_clock_.advance(clock_.applied_ms);
}

// Who waits in XREADGROUP learns that its stream expired. Keys that go by this clock are all here still: a node frees
// them only after it has applied the clock.
void Store::mark_expiring(std::uint64_t after_ms, std::uint64_t clock_ms) {
  for (std::uint32_t db = 0; db < database_count(); ++db) {
    for (auto at = databases_[db]->deadlines.from(after_ms + 1); !at.at_end() && at.deadline_ms() <= clock_ms;
         at.advance()) {
      waiters_.mark_ready(db, at.key().name());
    }
  }
}

void Store::seed_hashes(std::uint64_t seed) {
  if (shared_.hash_seed != 0 || shared_.walking) return;
  for (const auto& database : databases_) {
    if (database->keys != 0) return;
  }
  // What WATCH looked at before has no place under the new seed: all of it counts as changed.
  watch_table_.touch_all(index_);
  change_history_.forget(index_);
  shared_.hash_seed = seed;
}

void Store::adopt_hash_seed(std::uint64_t seed) {
  // Expired keys may remain, which were placed by the old seed. A snapshot in progress must copy them before it
  // changes.
  SlotSet all;
  all.add({0, kSlotCount - 1});
  drop_slots(all);
  watch_table_.touch_all(index_);
  change_history_.forget(index_);
  shared_.hash_seed = seed;
}

void Store::begin_read(std::uint64_t clock_ms, bool import_source) {
  clock_.read_sees_expired = import_source && expiry_paused();
  clock_.read_ms = std::max(clock_ms, clock_.applied_ms);
  clock_.needs_entry = false;
  access_clock_.advance(clock_.read_ms);
}

bool Store::end_read() {
  clock_.read_sees_expired = false;
  clock_.read_ms = 0;
  return clock_.needs_entry;
}

bool Store::expired(const Key& key) const {
  return has_passed(key.deadline_ms()) ||
         (key.fields_expire() && static_cast<const Hash*>(key.object())->has_expired());
}

// ---- Places

Store::Place Store::place(std::uint32_t db, std::string_view name) const {
  Database& database = *databases_[db];
  const bool known = is_known(name);
  if (known && known_place_.database == &database) return known_place_;
  const std::uint32_t slot = known ? known_hashes_.slot : slot_of(name);
  const std::uint64_t hash = known ? known_hashes_.hash : hash_of(shared_.hash_seed, name);
  const Place found{&database, slot, hash, std::as_const(database).slot(slot).find(hash, name)};
  if (known) known_place_ = found;
  return found;
}

REDRAFT_FLATTEN void Store::prefetch(std::span<const KeyName> names) const {
  names = names.first(std::min(names.size(), kPrefetchMax));
  std::array<TrieApproach, kPrefetchMax> searches;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (names[i].db >= databases_.size()) continue;
    const Database& database = *databases_[names[i].db];
    const KeyHashes hashes{shared_.hash_seed, hash_of(shared_.hash_seed, names[i].name), slot_of(names[i].name)};
    if (names[i].hashes != nullptr) *names[i].hashes = hashes;
    searches[i] = database.slot(hashes.slot).approach(hashes.hash);
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    // For that database `watch_hash` gives the same.
    if (names[i].changes && names[i].db == 0) watch_table_.prefetch(searches[i].hash());
  }
  take_steps(std::span(searches).first(names.size()));
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (searches[i].candidate() != nullptr) redraft::prefetch(searches[i].candidate(), kKeyWithShortValue);
  }

  std::array<const Object*, kPrefetchMax> objects;
  bool any = false;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const auto* key = names[i].last.empty() ? nullptr : static_cast<const Key*>(searches[i].candidate());
    objects[i] = key == nullptr ? nullptr : key->object();
    if (objects[i] == nullptr) continue;
    __builtin_prefetch(objects[i]);
    any = true;
  }
  if (!any) return;
  for (std::size_t i = 0; i < names.size(); ++i) {
    searches[i] = objects[i] == nullptr ? TrieApproach() : objects[i]->approach(names[i].first, names[i].last);
  }
  take_steps(std::span(searches).first(names.size()));
}

REDRAFT_FLATTEN const Key* Store::find(std::uint32_t db, std::string_view name) const {
  const Place found = place(db, name);
  const Key* key = found && !expired(*found.key()) ? found.key() : nullptr;
  if (clock_.read_ms != 0) ++(key != nullptr ? read_hits_ : read_misses_);
  if (misses_ != nullptr && key == nullptr && clock_.read_ms != 0) misses_->key_missed(db, name);
  if (key != nullptr) access_clock_.touch(*key);
  if (notes_expired_ && found) note_if_due(db, *found.key());
  return key;
}

void Store::save_key(std::uint32_t db, std::string_view name, const Place& place) const {
  if (shared_.journal != nullptr) shared_.journal->save(db, name, place ? place.key() : nullptr);
}

Key* Store::find_for_change(std::uint32_t db, std::string_view name) {
  Place found = place(db, name);
  if (!found) return nullptr;
  save_key(db, name, found);
  if (expired(*found.key())) {
    erase(found, false);
    return nullptr;
  }
  before_change(*found.database, found.slot, *found.at.leaf);
  if (shared_.journal != nullptr && !shared_.journal->is_legacy() && found.key()->object() != nullptr) {
    // Nodes differ in which expired fields they still hold, and the journal must count the same on all of them.
    for (; with_due_fields(db, name) != nullptr; shared_.breathe()) expire_fields_of(db, *found.key(), 32);
    shared_.journal->save_value(*found.key()->object());
  }
  note_mutation(db, name);
  report_key(*found.database, *found.key());
  access_clock_.touch(*found.key());
  // The commands of consumer groups change a stream without calling `touch`.
  if (access_clock_.counts_only_changes() && found.key()->type() == Type::kStream)
    access_clock_.note_change(*found.key());
  return found.key();
}

void Store::before_change(Database& database, std::uint32_t slot, KeyTrie::Leaf& leaf) {
  if (shared_.walking) {
    if (shared_.before_copy) shared_.before_copy();
    if (shared_.walking && leaf.epoch < shared_.epoch && leaf.count > 0) write_leaf(database, slot, leaf);
    if (shared_.walked.size() >= kWalkPiece) set_aside();
  }
  leaf.epoch = shared_.epoch;
}

void Store::insert(const Place& place, Key* key) {
  Database& database = *place.database;
  const std::uint32_t slot = place.slot;
  known_place_.database = nullptr;
  database.slot(slot).insert(place.hash, key, shared_.hash_seed, shared_.epoch,
                             [&](KeyTrie::Leaf& leaf) { before_change(database, slot, leaf); });
  ++database.keys;
  report_key(database, *key);
  if (key->has_deadline()) database.deadlines.insert(*key);
  if (key->fields_expire()) database.field_deadlines.insert(*key);
  shared_.memory += static_cast<std::int64_t>(key->memory());
}

// A new block for the key at a place. The old one's object goes, unless it moves along.
void Store::replace(Place& place, Key* key, bool keep_object) {
  before_change(*place.database, place.slot, *place.at.leaf);
  Key* const old = place.key();
  tell_expired(*place.database, *old);
  if (key_observer_ != nullptr) [[unlikely]] {
    report_key(*place.database, *old);
    report_key(*place.database, *key);
  }
  place.database->deadlines.replace(*old, *key);
  place.database->field_deadlines.replace(*old, *key);
  shared_.memory += static_cast<std::int64_t>(key->memory()) - static_cast<std::int64_t>(old->memory());
  if (!keep_object) discard(old->object());
  KeyBlock::free(old);
  place.at.item() = key;
}

void Store::erase(const Place& place, bool keep_object) {
  Database& database = *place.database;
  const std::uint32_t slot = place.slot;
  known_place_.database = nullptr;
  Key* const key = place.key();
  tell_expired(database, *key);
  report_key(database, *key);
  if (key->has_deadline()) database.deadlines.erase(*key);
  if (key->fields_expire()) database.field_deadlines.erase(*key);
  shared_.memory -= static_cast<std::int64_t>(key->memory());
  std::ignore = database.slot(slot).erase(place.hash, place.at.position, shared_.epoch,
                                          [&](KeyTrie::Leaf& leaf) { before_change(database, slot, leaf); });
  --database.keys;
  if (!keep_object) discard(key->object());
  KeyBlock::free(key);
}

void Store::tell_expired(const Database& database, const Key& key) const {
  if (clock_.follows || !(key.has_deadline() || key.fields_expire()) || !expired(key)) return;
  const auto is_this = [&](const auto& other) { return other.get() == &database; };
  const auto db = static_cast<std::uint32_t>(std::ranges::find_if(databases_, is_this) - databases_.begin());
  // Keys that are being imported, or that another shard has lent to a command, belong to that shard.
  if (db >= database_count() || (shards_.active() && !shards_.slots.serves(slot_of(key.name())))) return;
  note_mutation(db, key.name());
  if (has_passed(key.deadline_ms())) {
    if (on_expired_) on_expired_(db, key.name());
  } else {
    tell_hash_expired(db, key);
  }
}

// Freed later, in slices. Its leaf is walked by now; what the walk still needs of its parts makes it the walk's own.
void Store::discard(Object* object) {
  if (object == nullptr) return;
  if (shared_.observer != nullptr) shared_.observer->value_ended(*object);
  if (shared_.journal != nullptr && shared_.journal->keep(*object)) return;
  if (object->in_parts) {
    object->abandoned = true;
    shared_.abandoned_bytes += object->memory();
    // It is the snapshot's memory now. If maxmemory counted it, evicting large values would free nothing.
    shared_.memory -= static_cast<std::int64_t>(object->memory());
    return;
  }
  std::unique_ptr<Object> owned(object);
  if (object->held() <= 64) return;
  if (shared_.journal == nullptr) return garbage_objects_.push_back(std::move(owned));
  // A script's loop can make and drop any number of values, so they cannot wait for the end of the entry.
  constexpr std::size_t kSlice = 1024;
  for (std::size_t elements = kSlice; !object->free_some(elements); elements = kSlice) shared_.breathe();
}

void Store::put(std::uint32_t db, std::string_view name, const KeyBlock::Value& value, std::uint64_t deadline_ms) {
  note_mutation(db, name);
  Place found = place(db, name);
  save_key(db, name, found);
  const std::uint32_t access = access_clock_.of_value(found ? found.key() : nullptr);
  if (!found) {
    insert(found, KeyBlock::make(name, value, deadline_ms, access));
    return;
  }
  replace(found, KeyBlock::make(name, value, deadline_ms, access), false);
}

// ---- Containers and whole keys

List& Store::create_list(std::uint32_t db, std::string_view name) {
  auto list = std::make_unique<List>(shared_);
  List& made = *list;
  put(db, name, KeyBlock::object_value(list.release()), 0);
  return made;
}

Set& Store::create_set(std::uint32_t db, std::string_view name) {
  auto set = std::make_unique<Set>(shared_);
  Set& made = *set;
  put(db, name, KeyBlock::object_value(set.release()), 0);
  return made;
}

Hash& Store::create_hash(std::uint32_t db, std::string_view name) {
  auto hash = std::make_unique<Hash>(shared_);
  Hash& made = *hash;
  put(db, name, KeyBlock::object_value(hash.release()), 0);
  return made;
}

SortedSet& Store::create_sorted_set(std::uint32_t db, std::string_view name) {
  auto set = std::make_unique<SortedSet>(shared_);
  SortedSet& made = *set;
  put(db, name, KeyBlock::object_value(set.release()), 0);
  return made;
}

void Store::put_object(std::uint32_t db, std::string_view name, std::unique_ptr<Object> object,
                       std::uint64_t deadline_ms) {
  if (object->type() == Type::kJson && object->size() <= Key::kInlineMax) {
    std::string text;
    object->encode(text);
    return set_json(db, name, text, deadline_ms);
  }
  put(db, name, KeyBlock::object_value(object.release()), deadline_ms);
}

bool Store::remove(std::uint32_t db, std::string_view name) {
  const Place found = place(db, name);
  if (!found) return false;
  save_key(db, name, found);
  const bool existed = !expired(*found.key());
  erase(found, false);
  return existed;
}

void Store::set_deadline(std::uint32_t db, std::string_view name, std::uint64_t deadline_ms) {
  Place found = place(db, name);
  ensure(static_cast<bool>(found), "a deadline is set on a key that exists");
  Key& key = *found.key();
  if (key.deadline_ms() == deadline_ms) return;
  save_key(db, name, found);
  if (key.has_deadline() && deadline_ms != 0) {
    before_change(*found.database, found.slot, *found.at.leaf);
    report_key(*found.database, key);
    found.database->deadlines.erase(key);
    KeyBlock::set_deadline(key, deadline_ms);
    found.database->deadlines.insert(key);
    return;
  }
  replace(found, KeyBlock::make(name, KeyBlock::value_of(key), deadline_ms, key.access()), true);
}

void Store::rename(std::uint32_t from_db, std::string_view from, std::uint32_t to_db, std::string_view to) {
  Place source = place(from_db, from);
  ensure(static_cast<bool>(source), "a key that exists is renamed");
  save_key(from_db, from, source);
  // Its leaf is walked while the object is still found there.
  before_change(*source.database, source.slot, *source.at.leaf);
  Key* const made =
      KeyBlock::make(to, KeyBlock::value_of(*source.key()), source.key()->deadline_ms(), source.key()->access());
  erase(source, true);
  Place target = place(to_db, to);
  save_key(to_db, to, target);
  if (target) {
    replace(target, made, false);
  } else {
    insert(target, made);
  }
}

void Store::copy(std::uint32_t from_db, std::string_view from, std::uint32_t to_db, std::string_view to,
                 Breather& breather) {
  const Place source = place(from_db, from);
  ensure(static_cast<bool>(source), "a key that exists is copied");
  KeyBlock::Value value = KeyBlock::value_of(*source.key());
  if (value.object != nullptr) value.object = value.object->copy(breather).release();
  Key* const made = KeyBlock::make(to, value, source.key()->deadline_ms(), access_clock_.of_value(nullptr));
  Place target = place(to_db, to);
  save_key(to_db, to, target);
  if (target) {
    replace(target, made, false);
  } else {
    insert(target, made);
  }
}

void Store::flush(std::uint32_t db) {
  // A journal must act alike on all nodes, although some still hold expired keys.
  if (databases_[db]->keys == 0 && shared_.journal == nullptr) return;
  if (mutations_ != nullptr) mutations_->database_mutated();
  if (key_observer_ != nullptr && db == 0) key_observer_->database_changes();
  if (shared_.journal != nullptr) {
    shared_.journal->flush(db);
  } else {
    discard_database(std::move(databases_[db]));
  }
  databases_[db] = std::make_unique<Database>();
}

void Store::discard_database(std::unique_ptr<Database> database) {
  const auto unwalked = walk_databases_.begin() + static_cast<std::ptrdiff_t>(walk_database_);
  if (shared_.walking && std::find(unwalked, walk_databases_.end(), database.get()) != walk_databases_.end()) {
    walk_flushed_.push_back(std::move(database));
  } else {
    garbage_databases_.push_back(std::move(database));
  }
}

void Store::adopt_database_count(bool may_shrink) {
  const auto count = static_cast<std::uint32_t>(setting_number("databases", database_count_));
  // Staged databases come after the regular ones, and staged() completes their number.
  for (; database_count_ < count; ++database_count_) {
    databases_.insert(databases_.begin() + database_count_, std::make_unique<Database>());
  }
  const auto is_empty = [](const auto& database) { return database->keys == 0; };
  if (may_shrink && count < database_count_ && std::ranges::all_of(databases_, is_empty)) {
    for (std::uint32_t db = count; db < databases_.size(); ++db) discard_database(std::move(databases_[db]));
    databases_.resize(count);
    database_count_ = count;
  }
  watch_table_.resize(database_count_);
}

void Store::flush_all() {
  for (std::uint32_t db = 0; db < database_count(); ++db) flush(db);
}

void Store::swap(std::uint32_t a, std::uint32_t b) {
  if (key_observer_ != nullptr && (a == 0) != (b == 0)) key_observer_->database_changes();
  if (shared_.journal != nullptr) shared_.journal->swap(a, b);
  std::swap(databases_[a], databases_[b]);
}

std::uint32_t Store::staged(std::uint32_t db) {
  while (databases_.size() < std::size_t{2} * database_count_) databases_.push_back(std::make_unique<Database>());
  return database_count_ + db;
}

void Store::adopt_staged() {
  for (std::uint32_t db = 0; db < database_count_; ++db) {
    swap(db, staged(db));
    touch_database(db);
  }
  drop_staged();
}

void Store::drop_staged() {
  for (std::uint32_t db = database_count_; db < databases_.size(); ++db) flush(db);
}

// ---- Settings

std::optional<std::string> Store::setting(std::string_view name) const {
  const auto found = settings_.find(name);
  if (found == settings_.end()) return std::nullopt;
  return found->second;
}

std::uint64_t Store::setting_number(std::string_view name, std::uint64_t otherwise) const {
  const auto found = settings_.find(name);
  if (found == settings_.end()) return otherwise;
  const std::optional<std::int64_t> value = resp::parse_int64(found->second);
  return value && *value >= 0 ? static_cast<std::uint64_t>(*value) : otherwise;
}

void Store::set_setting(std::string_view name, std::string_view value) {
  settings_.insert_or_assign(std::string(name), std::string(value));
  adopt_settings();
}

// ---- Users

std::uint32_t Store::set_user(std::string_view name, std::string_view rules) {
  auto found = users_.find(name);
  if (found == users_.end()) {
    found = users_.emplace(name, User{name == "default" ? 0 : next_user_++, {}}).first;
  }
  found->second.rules = rules;
  return found->second.id;
}

bool Store::remove_user(std::string_view name) {
  const auto found = users_.find(name);
  if (found == users_.end()) return false;
  users_.erase(found);
  return true;
}

void Store::adopt_settings() {
  const auto policy = settings_.find("maxmemory-policy");
  access_clock_.count_frequency(policy != settings_.end() && policy->second.find("lfu") != std::string::npos);
  access_clock_.count_only_changes(policy != settings_.end() && policy->second.ends_with("-lrm"));
  const auto number = [&](std::string_view name, std::uint32_t otherwise) {
    const std::uint64_t value = setting_number(name, otherwise);
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(value, std::numeric_limits<std::uint32_t>::max()));
  };
  shared_.set_max_intset_entries = number("set-max-intset-entries", 512);
  shared_.set_max_listpack_entries = number("set-max-listpack-entries", 128);
  shared_.set_max_listpack_value = number("set-max-listpack-value", 64);
  shared_.hash_max_listpack_entries = number("hash-max-listpack-entries", 512);
  shared_.hash_max_listpack_value = number("hash-max-listpack-value", 64);
  shared_.zset_max_listpack_entries = number("zset-max-listpack-entries", 128);
  shared_.zset_max_listpack_value = number("zset-max-listpack-value", 64);
  shared_.stream_node_max_bytes = setting_number("stream-node-max-bytes", 4096);
  shared_.stream_node_max_entries = setting_number("stream-node-max-entries", 100);
  const auto offset = settings_.find(kWallOffset);
  wall_offset_ms_ = offset == settings_.end() ? 0 : resp::parse_int64(offset->second).value_or(0);
  clock_.paused_ms = setting_number(kExpiryPaused, 0);
  const auto source = settings_.find(kSource);
  clock_.follows = source != settings_.end() && !source->second.empty();
  const auto list = settings_.find("list-max-listpack-size");
  const std::optional<std::int64_t> size = list == settings_.end() ? std::nullopt : resp::parse_int64(list->second);
  shared_.list_max_listpack_size = size ? static_cast<std::int32_t>(std::clamp<std::int64_t>(*size, -5, 1 << 16)) : -2;
}

// ---- Freeing

void Store::free_some(std::size_t elements) {
  while (elements > 0 && !garbage_objects_.empty()) {
    if (!garbage_objects_.front()->free_some(elements)) return;
    garbage_objects_.pop_front();
    ++freed_count_;
    if (elements > 0) --elements;
  }
  while (elements > 0 && !garbage_databases_.empty()) {
    free_database(*garbage_databases_.front(), elements);
    if (garbage_databases_.front()->free_next < kSlotCount) return;
    garbage_databases_.pop_front();
  }
}

void Store::free_database(Database& database, std::size_t& elements) {
  // By slices of the index too: it may be as large as the keys.
  for (Deadlines* deadlines : {&database.deadlines, &database.field_deadlines}) {
    while (!deadlines->empty() && elements > 0) elements -= deadlines->drop_some(elements);
  }
  if (database.keys == 0) database.free_next = kSlotCount;
  while (elements > 0 && database.free_next < kSlotCount) {
    KeyTrie::Leaf* leaf = database.slot(database.free_next).take_leaf();
    if (leaf == nullptr) {
      ++database.free_next;
      continue;
    }
    const std::size_t queued_before = garbage_objects_.size();
    for (std::uint32_t i = 0; i < leaf->count; ++i) {
      Key* const key = leaf->items()[i];
      shared_.memory -= static_cast<std::int64_t>(key->memory());
      discard(key->object());
      KeyBlock::free(key);
    }
    freed_count_ += leaf->count - (garbage_objects_.size() - queued_before);  // large values count when they are freed
    elements -= std::min<std::size_t>(elements, leaf->count + 1);
    std::free(leaf);
  }
}

}  // namespace redraft::store
