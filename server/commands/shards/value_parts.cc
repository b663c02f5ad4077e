#include "server/commands/shards/value_parts.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <optional>
#include <vector>

#include "server/commands/shards/stream_parts.h"
#include "server/store/array.h"
#include "server/store/bloom.h"
#include "server/store/json.h"

namespace redraft::commands {

namespace {

// Applies edits to one key. A collection that becomes empty is deleted, as everywhere in the store.
class ValueEditor {
 public:
  ValueEditor(store::Store& store, std::uint32_t db, std::string_view name, std::string_view edits,
              const ToOwnClock& to_own_clock, store::Breather& breather)
      : store_(store), db_(db), name_(name), from_(edits), to_own_clock_(to_own_clock), breather_(breather) {}

  bool apply_all() {
    store::Steps steps(breather_);
    bool fits = true;
    while (fits && from_.more()) {
      fits = apply(from_.enumerator(ValueEdit::kProducerMessage));
      if (value_ != nullptr && value_->held() == 0 && value_->type() != store::Type::kStream) {
        store_.remove(db_, name_);
        value_ = nullptr;
      }
      steps.step();
    }
    if (value_ != nullptr && value_->expires()) store_.fields_expire(db_, name_);
    return fits && from_.done();
  }

 private:
  // Returns the key's value, which is created if there is none, or null if it has another type.
  template <class Value>
  Value* value(store::Type type) {
    if (value_ == nullptr) {
      if (!store_.exists(db_, name_)) store_.put_object(db_, name_, store_.make_object<Value>(), 0);
      value_ = store_.find_for_change(db_, name_)->object();
    }
    return value_ != nullptr && value_->type() == type && from_.ok() ? static_cast<Value*>(value_) : nullptr;
  }

  bool apply(ValueEdit edit) {
    switch (edit) {
      case ValueEdit::kListInsert:
      case ValueEdit::kListErase:
        return edit_list(edit == ValueEdit::kListInsert);
      case ValueEdit::kHashSet:
      case ValueEdit::kHashRemove:
      case ValueEdit::kHashSetUntil:
        return edit_hash(edit);
      case ValueEdit::kSetAdd:
      case ValueEdit::kSetRemove:
        return edit_set(edit == ValueEdit::kSetAdd);
      case ValueEdit::kScoreSet:
      case ValueEdit::kScoreRemove:
        return edit_sorted_set(edit == ValueEdit::kScoreSet);
      case ValueEdit::kStringWrite:
        return edit_string();
      case ValueEdit::kArraySet:
      case ValueEdit::kArrayErase:
      case ValueEdit::kArrayState:
        return edit_array(edit);
      case ValueEdit::kBloomShape:
      case ValueEdit::kBloomWrite:
        return edit_bloom(edit == ValueEdit::kBloomShape);
      case ValueEdit::kJsonFromPages:
        return make_json();
      default:
        auto* const stream = value<store::Stream>(store::Type::kStream);
        return stream != nullptr && apply_stream_edit(store_, *stream, edit, from_, breather_);
    }
  }

  bool edit_list(bool inserts) {
    const std::uint64_t index = from_.number();
    const std::string_view element = inserts ? from_.bytes() : std::string_view();
    const std::uint64_t count = inserts ? 0 : from_.number();
    auto* const list = value<store::List>(store::Type::kList);
    if (list == nullptr || index > list->size() || count > list->size() - index) return false;
    inserts ? list->insert(index, element) : list->erase(index, count);
    return true;
  }

  bool edit_hash(ValueEdit edit) {
    const std::string_view field = from_.bytes();
    const std::string_view content = edit == ValueEdit::kHashRemove ? std::string_view() : from_.bytes();
    const std::uint64_t expiry_ms = edit == ValueEdit::kHashSetUntil ? from_.number(~std::uint64_t{0} >> 1) : 0;
    auto* const hash = value<store::Hash>(store::Type::kHash);
    if (hash == nullptr) return false;
    if (edit != ValueEdit::kHashRemove) {
      expiry_ms == 0 ? hash->set(field, content) : hash->set_until(field, content, to_own_clock_(expiry_ms));
      return true;
    }
    if (hash->expires()) hash->expiring().erase(field);  // also if it has expired, since the source reports that
    hash->remove(field);
    return true;
  }

  bool edit_set(bool adds) {
    const std::string_view member = from_.bytes();
    auto* const set = value<store::Set>(store::Type::kSet);
    if (set != nullptr) adds ? set->add(member) : set->remove(member);
    return set != nullptr;
  }

  bool edit_sorted_set(bool sets) {
    const std::string_view member = from_.bytes();
    const double score = sets ? std::bit_cast<double>(from_.number()) : 0;
    auto* const set = value<store::SortedSet>(store::Type::kSortedSet);
    if (set == nullptr || std::isnan(score)) return false;
    sets ? set->set(member, score) : set->remove(member);
    return true;
  }

  bool edit_string() {
    const store::Key* const key = store_.find(db_, name_);
    if (key != nullptr && !key->is_string()) return false;
    const std::uint64_t offset = from_.number(key == nullptr ? 0 : key->string_size());
    const std::string_view bytes = from_.bytes();
    if (from_.ok()) store_.write_range(db_, name_, offset, bytes);
    return from_.ok();
  }

  bool edit_array(ValueEdit edit) {
    const std::uint64_t index = from_.number(store::Array::kIndexMax + (edit == ValueEdit::kArrayState ? 1 : 0));
    const std::string_view element = edit == ValueEdit::kArraySet ? from_.bytes() : std::string_view();
    const std::uint64_t other = edit == ValueEdit::kArraySet ? 0 : from_.number(store::Array::kIndexMax);
    auto* const array = value<store::Array>(store::Type::kArray);
    if (array == nullptr) return false;
    if (edit == ValueEdit::kArraySet) return array->set(index, element), true;
    if (edit == ValueEdit::kArrayErase) return index <= other && (array->erase(index, other), true);
    if (!std::has_single_bit(other) || other > std::numeric_limits<std::uint32_t>::max()) return false;
    array->set_next_index(index);
    array->set_slice_size(static_cast<std::uint32_t>(other));
    return true;
  }

  bool edit_bloom(bool shapes) {
    const std::uint64_t layer = shapes ? 0 : from_.number();
    const std::uint64_t offset = shapes ? 0 : from_.number();
    const std::string_view bytes = from_.bytes();
    auto* const filter = value<store::Bloom>(store::Type::kBloom);
    if (filter == nullptr) return false;
    if (shapes) {
      const std::optional<store::BloomShape> shape = store::decode_bloom_shape(bytes);
      return shape && filter->grow_to(*shape);
    }
    const std::vector<store::BloomLayer>& layers = filter->shape().layers;
    if (layer >= layers.size() || offset > layers[layer].bytes || bytes.size() > layers[layer].bytes - offset) {
      return false;
    }
    filter->write(layer, offset, bytes);
    return true;
  }

  // A part of a document is no document, so the pages have waited in a list. Each is freed as the document takes it.
  bool make_json() {
    auto* const pages = value<store::List>(store::Type::kList);
    auto document = store_.make_object<store::Json>();
    if (pages == nullptr || !document->restore_header(store::encode(pages->size()))) return false;
    store::Steps steps(breather_);
    for (std::uint64_t number = 0; pages->size() != 0; pages->pop_front()) {
      if (!document->restore_part(store::encode(number++).append(pages->front()))) return false;
      steps.step(pages->front().size());
    }
    if (!document->restore_end()) return false;
    store_.put_object(db_, name_, std::move(document), 0);
    value_ = nullptr;
    return true;
  }

  store::Store& store_;
  std::uint32_t db_;
  std::string_view name_;
  store::Decoder from_;
  const ToOwnClock& to_own_clock_;
  store::Breather& breather_;
  store::Object* value_ = nullptr;
};

}  // namespace

bool apply_value_edits(store::Store& store, std::uint32_t db, std::string_view name, std::string_view edits,
                       const ToOwnClock& to_own_clock, store::Breather& breather) {
  return ValueEditor(store, db, name, edits, to_own_clock, breather).apply_all();
}

}  // namespace redraft::commands
