#include "server/store/journal.h"

#include "base/check.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

constexpr std::uint64_t kJournalStepBytes = 64;
// A value is copied once its steps take this much more than it did itself, so that a long loop needs no more memory.
constexpr std::uint64_t kJournalSlackBytes = std::uint64_t{64} << 10;

}  // namespace

void Object::add_step(std::size_t bytes, std::function<void(Object&)> step) const {
  shared_.journal->add_step(*this, bytes, std::move(step));
}

Journal::Journal(Store& store, bool is_rehearsal) : store_(store) {
  ensure(store.shared_.journal == nullptr, "a store has one journal at a time");
  store.shared_.journal = this;
  store.rehearses_ = is_rehearsal;
}

Journal::~Journal() {
  end();
}

void Journal::save(std::uint32_t db, std::string_view name, const std::function<std::uint64_t(const Key&)>& measure) {
  const Key* key = store_.peek(db, name);
  if (key != nullptr && store_.has_expired(*key)) key = nullptr;
  const auto [at, is_new] = keys_.try_emplace({db, std::string(name)});
  if (key == nullptr) return;
  Object* const object = key->object();
  if (is_new) {
    SavedKey& saved = at->second;
    saved.value = KeyBlock::value_of(*key);
    saved.text = saved.value->bytes;
    saved.deadline_ms = key->deadline_ms();
    saved.bytes = measure(*key);
    if (object == nullptr) return;
    values_[object] = {.original = object, .bytes = saved.bytes};
    object->journaled = true;
    object->remember_header();
  }
  if (object == nullptr || !object->journaled) return;
  const SavedValue& value = values_.at(object);
  if (value.bytes <= kCopiedBytesMax || value.step_bytes > value.bytes + kJournalSlackBytes) copy(*object);
}

void Journal::for_each_key(const std::function<void(std::uint32_t, std::string_view, std::uint64_t)>& visit) const {
  Steps steps(store_.shared_.breather);
  for (const auto& [place, saved] : keys_) {
    steps.step();
    visit(place.first, place.second, saved.bytes);
  }
}

void Journal::add_step(const Object& object, std::size_t bytes, Step step) {
  SavedValue& value = values_.at(&object);
  value.steps.push_back(std::move(step));
  value.step_bytes += kJournalStepBytes + bytes;
}

void Journal::copy(const Object& object) {
  NoBreather nobody;
  Breather* const breather = store_.shared_.breather;
  SavedValue& value = values_.at(&object);
  value.original->journaled = false;
  value.copy = object.copy(breather != nullptr ? *breather : nobody);
}

bool Journal::keep(Object* object) {
  const auto value = values_.find(object);
  if (value == values_.end()) return false;
  value->second.detached.reset(object);
  return true;
}

void Journal::undo() {
  Steps steps(store_.shared_.breather);
  for (const auto& [place, saved] : keys_) {
    steps.step();
    store_.remove(place.first, place.second);
  }
  for (const auto& [place, saved] : keys_) {
    steps.step();
    if (!saved.value) continue;
    KeyBlock::Value value = *saved.value;
    value.bytes = saved.text;
    if (value.object != nullptr) value.object = restore(values_.at(value.object));
    store_.put(place.first, place.second, value, saved.deadline_ms);
  }
  end();
}

// Returns the value as it was when it was saved. The caller owns it.
Object* Journal::restore(SavedValue& saved) {
  ensure(saved.detached != nullptr, "a saved value has moved only to keys that were saved too");
  saved.original->journaled = false;
  Object* const object = saved.copy != nullptr ? saved.copy.release() : saved.detached.release();
  for (Steps steps(store_.shared_.breather); !saved.steps.empty(); saved.steps.pop_back(), steps.step()) {
    saved.steps.back()(*object);
  }
  if (object->expires()) {
    auto& hash = static_cast<Hash&>(*object);
    hash.expiring().held() == 0 ? hash.drop_expiring() : hash.expiring().relist();
  }
  return object;
}

void Journal::end() {
  if (store_.shared_.journal != this) return;
  store_.shared_.journal = nullptr;
  store_.rehearses_ = false;
  Steps steps(store_.shared_.breather);
  for (auto key = keys_.begin(); key != keys_.end(); key = keys_.erase(key), steps.step()) {
    if (!key->second.value || key->second.value->object == nullptr) continue;
    SavedValue saved = std::move(values_.extract(key->second.value->object).mapped());
    saved.original->journaled = false;
    store_.discard(saved.detached.release());
    store_.discard(saved.copy.release());
    for (; !saved.steps.empty(); saved.steps.pop_back()) steps.step();
  }
}

}  // namespace redraft::store
