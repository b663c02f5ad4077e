#include "server/commands/value_parts.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <memory>
#include <vector>

namespace redraft::commands {

namespace {

// Applies edits to one key. A collection that becomes empty is deleted, as everywhere in the store.
class ValueEditor {
 public:
  ValueEditor(store::Store& store, std::uint32_t db, std::string_view name, std::string_view edits,
              store::Breather& breather)
      : store_(store), db_(db), name_(name), from_(edits), breather_(breather) {}

  bool apply_all() {
    store::Steps steps(breather_);
    bool fits = true;
    while (fits && from_.more()) {
      fits = apply(from_.enumerator(ValueEdit::kStreamState));
      if (value_ != nullptr && value_->held() == 0 && value_->type() != store::Type::kStream) {
        store_.remove(db_, name_);
        value_ = nullptr;
      }
      steps.step();
    }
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
        return edit_hash(edit == ValueEdit::kHashSet);
      case ValueEdit::kSetAdd:
      case ValueEdit::kSetRemove:
        return edit_set(edit == ValueEdit::kSetAdd);
      case ValueEdit::kScoreSet:
      case ValueEdit::kScoreRemove:
        return edit_sorted_set(edit == ValueEdit::kScoreSet);
      case ValueEdit::kStringWrite:
        return edit_string();
      default:
        return edit_stream(edit);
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

  bool edit_hash(bool sets) {
    const std::string_view field = from_.bytes();
    const std::string_view content = sets ? from_.bytes() : std::string_view();
    auto* const hash = value<store::Hash>(store::Type::kHash);
    if (hash != nullptr) sets ? hash->set(field, content) : hash->remove(field);
    return hash != nullptr;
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

  store::StreamId take_id() { return {from_.number(), from_.number()}; }
  std::uint64_t take_time() {
    const auto wall_ms = static_cast<std::int64_t>(from_.number(~std::uint64_t{0} >> 1));
    return static_cast<std::uint64_t>(store_.from_wall_ms(wall_ms));
  }

  bool edit_stream(ValueEdit edit) {
    auto* const stream = value<store::Stream>(store::Type::kStream);
    if (stream == nullptr) return false;
    if (edit == ValueEdit::kStreamState) return load_stream_state(*stream);
    if (edit == ValueEdit::kStreamTrim) {
      const auto by = from_.flag() ? store::StreamTrim::By::kLength : store::StreamTrim::By::kId;
      stream->trim({.by = by, .id = take_id()}, breather_);
      return true;
    }
    const store::StreamId id = take_id();
    if (edit == ValueEdit::kStreamErase) return stream->erase(id);
    std::vector<std::string_view> fields(from_.count());
    for (std::string_view& field : fields) field = from_.bytes();
    if (!from_.ok() || id <= stream->last_id() || fields.empty() || fields.size() % 2 != 0) return false;
    stream->append(id, fields);
    return true;
  }

  bool load_stream_state(store::Stream& stream) {
    const store::StreamId last_id = take_id();
    const store::StreamId max_deleted_id = take_id();
    if (last_id < stream.last_entry()) return false;
    stream.set_ids(last_id, from_.number(), max_deleted_id);
    for (std::size_t groups = from_.count(); groups > 0; --groups) {
      const std::string_view name = from_.bytes();
      const store::StreamId position = take_id();
      const auto entries_read = static_cast<std::int64_t>(from_.number());
      if (!from_.ok() || stream.find_group(name) != nullptr) return false;
      store::ConsumerGroup& group = stream.create_group(name, position, entries_read);
      for (std::size_t consumers = from_.count(); consumers > 0; --consumers) {
        if (!load_consumer(group)) return false;
      }
    }
    return true;
  }

  bool load_consumer(store::ConsumerGroup& group) {
    const std::string_view name = from_.bytes();
    if (!from_.ok() || group.find_consumer(name) != nullptr) return false;
    store::Consumer& consumer = group.create_consumer(name, take_time());
    if (from_.flag()) group.served(consumer, take_time());
    store::Steps steps(breather_);
    for (std::size_t pending = from_.count(); pending > 0 && from_.ok(); --pending) {
      const store::StreamId id = take_id();
      const std::uint64_t delivered_ms = take_time();
      group.deliver(id, consumer, delivered_ms, from_.number());
      steps.step();
    }
    return from_.ok();
  }

  store::Store& store_;
  std::uint32_t db_;
  std::string_view name_;
  store::Decoder from_;
  store::Breather& breather_;
  store::Object* value_ = nullptr;
};

}  // namespace

void put_stream_state(const store::Store& store, const store::Stream& stream, store::Encoder& to,
                      store::Breather& breather) {
  const auto put_time = [&](std::uint64_t logical_ms) {
    to.number(static_cast<std::uint64_t>(std::max<std::int64_t>(store.to_wall_ms(logical_ms), 0)));
  };
  store::Steps steps(breather);
  put_stream_id(put_edit(to, ValueEdit::kStreamState), stream.last_id());
  put_stream_id(to, stream.max_deleted_id()).number(stream.entries_added()).number(stream.groups().size());
  for (const auto& [name, owned_group] : stream.groups()) {
    const store::ConsumerGroup& group = *owned_group;
    put_stream_id(to.bytes(name), group.last_id()).number(static_cast<std::uint64_t>(group.entries_read()));
    to.number(group.consumers().size());
    for (const auto& [consumer_name, consumer] : group.consumers()) {
      to.bytes(consumer_name);
      put_time(consumer->seen_ms);
      to.flag(consumer->active_ms >= 0);
      if (consumer->active_ms >= 0) put_time(static_cast<std::uint64_t>(consumer->active_ms));
      to.number(consumer->owned.size());
      consumer->owned.for_each({}, [&](const store::Consumer::Owned& owned) {
        const store::Delivery& delivery = *group.pending().find(owned.id);
        put_stream_id(to, owned.id);
        put_time(delivery.delivered_ms);
        to.number(delivery.count);
        steps.step();
        return true;
      });
    }
  }
}

bool apply_value_edits(store::Store& store, std::uint32_t db, std::string_view name, std::string_view edits,
                       store::Breather& breather) {
  return ValueEditor(store, db, name, edits, breather).apply_all();
}

}  // namespace redraft::commands
