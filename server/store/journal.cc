#include "server/store/journal.h"

#include <utility>

#include "base/check.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

// These sizes decide which values are copied and when a script ends, so changing one needs a new feature level.
constexpr std::uint64_t kJournalStepBytes = 64;
constexpr std::uint64_t kJournalKeyBytes = 96;
constexpr std::uint64_t kJournalElementBytes = 24;
// A value is copied once its steps take this much more than the copy, so that a long loop needs no more memory.
constexpr std::uint64_t kJournalSlackBytes = std::uint64_t{64} << 10;
constexpr std::uint64_t kLegacyCopiedBytesMax = 4096;

std::uint64_t journaled_size(const Object& value) {
  if (const std::size_t bytes = value.block_bytes()) return bytes;
  if (record_of(value.type()).sized_in_bytes) return value.size();
  return value.content_bytes() + (value.type() == Type::kList ? 0 : value.size() * kJournalElementBytes);
}

// Steps could not restore the order of a small value's elements.
bool is_copied_at_once(const Object& value) {
  if (value.block_bytes() != 0) return true;
  const bool has_field_ttls = value.expires() && static_cast<const Hash&>(value).expiring().held() != 0;
  return has_field_ttls && value.size() <= 128 && value.content_bytes() <= 8192;
}

}  // namespace

void Object::add_step(std::size_t bytes, std::function<void(Object&)> step) const {
  shared_.journal->add_step(*this, bytes, std::move(step));
}

Journal::Journal(Store& store, Options options)
    : store_(store), options_(std::move(options)), change_count_before_(store.change_count_) {
  ensure(store.shared_.journal == nullptr, "a store has one journal at a time");
  store.shared_.journal = this;
  store.rehearses_ = options_.is_rehearsal;
}

Journal::~Journal() {
  end();
}

// ---- Keys

const Journal::SavedKey& Journal::find_or_save(std::uint32_t db, std::string_view name, const Key* key) {
  const std::uint64_t hash_and_db = hash_of(0, name) << 32 | (origins_.empty() ? db : origins_[db]);
  const auto next = keys_.lower_bound(SavedKey::Order(hash_and_db, name));
  if (next != keys_.end() && next->hash_and_db == hash_and_db && next->before->name() == name) return *next;
  SavedKey saved{.hash_and_db = hash_and_db};
  saved.was_due = key != nullptr && store_.has_passed(Store::next_change_ms(*key, 0));
  saved.existed = key != nullptr && !store_.has_expired(*key);
  if (!saved.existed) {
    saved.before = KeyBlock::make(name, {}, 0, 0);
    return *keys_.insert(next, saved);
  }
  const KeyBlock::Value value = KeyBlock::value_of(*key);
  saved.before = KeyBlock::make(name, value, key->deadline_ms(), key->access());
  if (options_.measure) saved.bytes = options_.measure(*key);
  if (value.object != nullptr) value.object->custody = Object::Custody::kSaved;
  bytes_ += value.bytes.size();
  ++old_key_count_;
  return *keys_.insert(next, saved);
}

void Journal::save(std::uint32_t db, std::string_view name, const Key* key) {
  if (!is_legacy()) find_or_save(db, name, key);
}

void Journal::legacy_save(std::uint32_t db, std::string_view name) {
  const Key* const key = store_.peek(db, name);
  const SavedKey& saved = find_or_save(db, name, key);
  Object* const object = key == nullptr ? nullptr : key->object();
  if (object == nullptr || object->custody == Object::Custody::kNone) return;
  if (values_.try_emplace(object, SavedValue{.legacy_bytes = saved.bytes}).second) {
    object->journaled = true;
    object->remember_header();
  }
  const SavedValue& value = values_.at(object);
  const bool is_small = value.legacy_bytes <= kLegacyCopiedBytesMax;
  if (object->journaled && (is_small || value.step_bytes > value.legacy_bytes + kJournalSlackBytes)) copy(*object);
}

void Journal::for_each_key(const std::function<void(std::uint32_t, std::string_view, std::uint64_t)>& visit) const {
  Steps steps(store_.shared_.breather);
  for (const SavedKey& saved : keys_) {
    steps.step();
    if (saved.db() != kNoDatabase) visit(saved.db(), saved.before->name(), saved.bytes);
  }
}

// A key is counted here and not in `save`, because nodes differ in which expired keys they save.
bool Journal::defer_touch(std::uint32_t db, std::string_view name) {
  if (is_legacy()) return false;
  const SavedKey& saved = find_or_save(db, name, store_.peek(db, name));
  if (std::exchange(saved.touched_in, db) == db) return true;
  if (touches_.empty()) touches_.reserve(16);
  touches_.push_back({&saved, db});
  bytes_ += kJournalKeyBytes + name.size();
  return true;
}

// ---- Values

void Journal::save_value(Object& object) {
  if (object.custody == Object::Custody::kNone) return;
  const auto [at, is_new] = values_.try_emplace(&object);
  if (is_new) {
    bytes_ += kJournalKeyBytes;
    if (is_copied_at_once(object)) return copy(object);
    object.journaled = true;
    at->second.steps.reserve(4);
    return object.remember_header();
  }
  const std::uint64_t step_bytes = at->second.step_bytes;
  if (object.journaled && step_bytes > kJournalSlackBytes && step_bytes > 2 * journaled_size(object)) copy(object);
}

void Journal::add_step(const Object& object, std::size_t bytes, Step step) {
  SavedValue& value = values_.at(&object);
  value.steps.push_back(std::move(step));
  value.step_bytes += kJournalStepBytes + bytes;
  bytes_ += kJournalStepBytes + bytes;
}

void Journal::copy(Object& object) {
  NoBreather nobody;
  Breather* const breather = store_.shared_.breather;
  object.journaled = false;
  values_.at(&object).copy = object.copy(breather != nullptr ? *breather : nobody);
  bytes_ += journaled_size(object);
}

bool Journal::keep(Object& object) {
  if (object.custody == Object::Custody::kNone) return false;
  object.custody = Object::Custody::kDetached;
  bytes_ += journaled_size(object);
  return true;
}

// ---- Databases and index definitions

std::uint32_t& Journal::origin_of(std::uint32_t db) {
  while (origins_.size() < store_.databases_.size()) origins_.push_back(static_cast<std::uint32_t>(origins_.size()));
  return origins_[db];
}

void Journal::swap(std::uint32_t a, std::uint32_t b) {
  std::swap(origin_of(a), origin_of(b));
}

void Journal::flush(std::uint32_t db) {
  std::unique_ptr<Database> database = std::move(store_.databases_[db]);
  if (const std::uint32_t origin = std::exchange(origin_of(db), kNoDatabase); origin != kNoDatabase) {
    flushed_[origin] = std::move(database);
    return;
  }
  // The request has made this database. Freeing it now also detaches the saved values that were moved into it.
  while (database->free_next < kSlotCount) {
    std::size_t elements = 1024;
    store_.free_database(*database, elements);
    if (elements == 0) store_.shared_.breathe();
  }
}

void Journal::defer_database_touch(std::uint32_t db, bool was_flushed) {
  touches_.push_back({nullptr, db, was_flushed});
  bytes_ += kJournalStepBytes;
}

void Journal::save_search_record(std::string_view name) {
  search_records_.try_emplace(std::string(name), store_.search_record(name));
}

// ---- Ending

void Journal::undo() {
  restore_databases();
  for (const auto& [name, value] : search_records_) store_.set_search_record(name, value);
  for_each_key([this](std::uint32_t db, std::string_view name, std::uint64_t /*bytes*/) { store_.remove(db, name); });
  Steps steps(store_.shared_.breather);
  for (const SavedKey& saved : keys_) {
    steps.step();
    const Key& key = *saved.before;
    // An expiry is not undone, so a Redis replica must still learn of it.
    if (saved.was_due && store_.effects_ != nullptr) store_.effects_->key_changed(saved.db(), key.name());
    if (!saved.existed) continue;
    KeyBlock::Value value = KeyBlock::value_of(key);
    if (value.object != nullptr) value.object = restore(*value.object);
    store_.note_mutation(saved.db(), key.name());
    store_.insert(store_.place(saved.db(), key.name()),
                  KeyBlock::make(key.name(), value, key.deadline_ms(), key.access()));
  }
  if (!is_legacy()) store_.change_count_ = change_count_before_;
  touches_.clear();
  end();
}

void Journal::restore_databases() {
  if (origins_.empty()) return;
  if (store_.mutations_ != nullptr) store_.mutations_->database_mutated();
  if (store_.key_observer_ != nullptr && origins_[0] != 0) store_.key_observer_->database_changes();
  for (std::uint32_t db = 0; db < origins_.size(); ++db) flush(db);
  for (auto& [db, database] : std::exchange(flushed_, {})) store_.databases_[db] = std::move(database);
  origins_.clear();
}

// Returns the value as it was when it was saved. The caller owns it.
Object* Journal::restore(Object& original) {
  ensure(original.custody == Object::Custody::kDetached, "a saved value has moved only to keys that were saved too");
  original.journaled = false;
  auto changed = values_.extract(&original);
  SavedValue saved = changed.empty() ? SavedValue() : std::move(changed.mapped());
  Object* const object = saved.copy != nullptr ? saved.copy.release() : &original;
  object->custody = Object::Custody::kNone;
  for (Steps steps(store_.shared_.breather); !saved.steps.empty(); saved.steps.pop_back(), steps.step()) {
    saved.steps.back()(*object);
  }
  if (object->expires()) {
    auto& hash = static_cast<Hash&>(*object);
    hash.expiring().held() == 0 ? hash.drop_expiring() : hash.expiring().relist();
  }
  return object;
}

void Journal::release(Object& original) {
  if (auto changed = values_.extract(&original)) {
    SavedValue& saved = changed.mapped();
    store_.discard(saved.copy.release());
    for (Steps steps(store_.shared_.breather); !saved.steps.empty(); saved.steps.pop_back()) steps.step();
  }
  original.journaled = false;
  if (std::exchange(original.custody, Object::Custody::kNone) == Object::Custody::kDetached) store_.discard(&original);
}

void Journal::end() {
  if (store_.shared_.journal != this) return;
  store_.shared_.journal = nullptr;
  store_.rehearses_ = false;
  Steps steps(store_.shared_.breather);
  for (const auto& [key, db, was_flushed] : touches_) {
    steps.step();
    if (key == nullptr) {
      store_.announce_database(db, was_flushed);
    } else {
      store_.announce_key(db, key->before->name());
    }
  }
  for (auto key = keys_.begin(); key != keys_.end(); key = keys_.erase(key), steps.step()) {
    if (Object* const object = key->before->object()) release(*object);
    KeyBlock::free(key->before);
  }
  for (auto& [db, database] : flushed_) store_.discard_database(std::move(database));
}

}  // namespace redraft::store
