#include "server/replica/shards/moves/large_values.h"

#include <algorithm>

#include "server/commands/memory/memory_demand.h"
#include "server/commands/shards/key_transfer.h"

namespace redraft::replica {

namespace {

constexpr std::size_t kLargeValueBytes = std::size_t{128} << 10;  // of memory
constexpr std::uint64_t kRoundBytesPerValueByte = 4;

}  // namespace

bool LargeValues::is_large(const store::Key& key) const {
  return key.object() != nullptr && key.object()->memory() >= kLargeValueBytes && ValueCopy::supports(*key.object());
}

bool LargeValues::encode(store::Store& store, const Name& name, bool locked, store::Encoder& piece,
                         std::size_t bytes_max, store::Breather& breather) {
  is_pausing_ = false;
  const store::Key* const key = commands::peek_key(store, name.first, name.second);
  const store::Object* const value = key == nullptr ? nullptr : key->object();
  if (const auto known = values_.find(name); known != values_.end()) {
    if (known->second != value || !ValueCopy::supports(*value)) value_ended(*known->second);
  }
  if (!values_.contains(name)) {
    if (key == nullptr || !is_large(*key)) {
      commands::encode_key(store, name.first, name.second, key, piece, breather);
      budget_ = 0;
      return true;
    }
    value_ended(*value);  // it may have been copied under another name
    values_[name] = value;
    copies_[value] = {name, ValueCopy::of(store, *value)};
    commands::encode_key(store, name.first, name.second, nullptr, piece, breather);
  }
  if (budget_ == 0) budget_ = kRoundBytesPerValueByte * std::max(value->memory(), kLargeValueBytes);

  ValueCopy& copy = *find(*value);
  store::Encoder edits;
  const bool is_current = copy.encode(edits, bytes_max) && (!locked || copy.finish(edits, bytes_max));
  const bool is_final = is_current && locked;
  budget_ = is_current ? 0 : budget_ - std::min<std::uint64_t>(budget_, edits.size());
  is_pausing_ = !is_current && edits.size() < bytes_max;
  // The expiry time comes last, so that the target never drops a value that is still being edited.
  commands::encode_edits(name.first, name.second, edits.take(), is_final ? key->deadline_ms() : 0, piece);
  return is_current || (budget_ == 0 && !locked);
}

bool LargeValues::must_start(store::Store& store, const Name& name) const {
  const store::Key* const key = commands::peek_key(store, name.first, name.second);
  if (key == nullptr || !is_large(*key)) return false;
  const auto known = values_.find(name);
  return known == values_.end() || known->second != key->object();
}

void LargeValues::list_names(std::set<Name>& names) const {
  for (const auto& [name, value] : values_) names.insert(name);
}

std::uint64_t LargeValues::backlog() const {
  std::uint64_t edits = 0;
  for (const auto& [name, value] : values_) edits += find(*value)->backlog();
  return edits;
}

ValueCopy* LargeValues::find(const store::Object& value) const {
  const auto copy = copies_.find(&value);
  return copy == copies_.end() ? nullptr : copy->second.edits.get();
}

void LargeValues::element_changed(const store::Object& value, std::string_view name) {
  if (ValueCopy* const copy = find(value)) copy->element_changed(value, name);
}

void LargeValues::list_inserted(const store::Object& value, std::size_t index, std::string_view element) {
  if (ValueCopy* const copy = find(value)) copy->list_inserted(value, index, element);
}

void LargeValues::list_erased(const store::Object& value, std::size_t index, std::size_t count) {
  if (ValueCopy* const copy = find(value)) copy->list_erased(value, index, count);
}

void LargeValues::string_written(const store::Object& value, std::size_t offset, std::size_t count) {
  if (ValueCopy* const copy = find(value)) copy->string_written(value, offset, count);
}

void LargeValues::entry_erased(const store::Object& value, store::StreamId id) {
  if (ValueCopy* const copy = find(value)) copy->entry_erased(value, id);
}

void LargeValues::array_set(const store::Object& value, std::uint64_t index) {
  if (ValueCopy* const copy = find(value)) copy->array_set(value, index);
}

void LargeValues::array_erased(const store::Object& value, std::uint64_t first, std::uint64_t last) {
  if (ValueCopy* const copy = find(value)) copy->array_erased(value, first, last);
}

void LargeValues::bloom_written(const store::Object& value, std::size_t layer, std::uint64_t offset,
                                std::size_t count) {
  if (ValueCopy* const copy = find(value)) copy->bloom_written(value, layer, offset, count);
}

void LargeValues::pending_changed(const store::Object& value, std::string_view group, store::StreamId id) {
  if (ValueCopy* const copy = find(value)) copy->pending_changed(value, group, id);
}

void LargeValues::consumer_removed(const store::Object& value, std::string_view group, std::string_view name) {
  if (ValueCopy* const copy = find(value)) copy->consumer_removed(value, group, name);
}

void LargeValues::group_removed(const store::Object& value, std::string_view group) {
  if (ValueCopy* const copy = find(value)) copy->group_removed(value, group);
}

// The key has changed too, so it will be sent again from the start.
void LargeValues::value_ended(const store::Object& value) {
  const auto node = copies_.extract(&value);
  if (!node.empty()) values_.erase(node.mapped().name);
}

}  // namespace redraft::replica
