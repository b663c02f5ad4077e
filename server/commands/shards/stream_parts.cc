#include "server/commands/shards/stream_parts.h"

#include <algorithm>
#include <vector>

namespace redraft::commands {

namespace {

class StreamEditor {
 public:
  StreamEditor(const store::Store& store, store::Stream& stream, store::Decoder& from, store::Breather& breather)
      : store_(store), stream_(stream), from_(from), breather_(breather) {}

  bool apply(ValueEdit edit) {
    switch (edit) {
      case ValueEdit::kStreamAppend:
        return append();
      case ValueEdit::kStreamErase:
        return stream_.erase(take_id());
      case ValueEdit::kStreamTrim: {
        const auto by = from_.flag() ? store::StreamTrim::By::kLength : store::StreamTrim::By::kId;
        stream_.trim({.by = by, .id = take_id()}, breather_);
        return true;
      }
      case ValueEdit::kStreamState:
        return load_state();
      case ValueEdit::kGroupPosition:
        return set_position();
      case ValueEdit::kConsumerTimes:
        return set_consumer_times();
      case ValueEdit::kPendingSet:
        return set_pending();
      case ValueEdit::kProducerState:
        return set_producer_state();
      case ValueEdit::kProducerMessage:
        return add_message();
      default:
        return remove(edit);
    }
  }

 private:
  store::StreamId take_id() { return {from_.number(), from_.number()}; }
  std::uint64_t take_time() {
    const auto wall_ms = static_cast<std::int64_t>(from_.number(~std::uint64_t{0} >> 1));
    return static_cast<std::uint64_t>(store_.from_wall_ms(wall_ms));
  }
  store::ConsumerGroup& take_group() {
    const std::string_view name = from_.bytes();
    store::ConsumerGroup* const known = stream_.find_group(name);
    return known != nullptr ? *known : stream_.create_group(name, {}, store::ConsumerGroup::kUnknown);
  }
  store::Consumer& take_consumer(store::ConsumerGroup& group) {
    const std::string_view name = from_.bytes();
    store::Consumer* const known = group.find_consumer(name);
    return known != nullptr ? *known : group.create_consumer(name, 0);
  }

  bool append() {
    const store::StreamId id = take_id();
    std::vector<std::string_view> fields(from_.count());
    for (std::string_view& field : fields) field = from_.bytes();
    if (!from_.ok() || id <= stream_.last_id() || fields.empty() || fields.size() % 2 != 0) return false;
    stream_.append(id, fields);
    return true;
  }

  bool load_state() {
    const store::StreamId last_id = take_id();
    const store::StreamId max_deleted_id = take_id();
    if (last_id < stream_.last_entry()) return false;
    stream_.set_ids(last_id, from_.number(), max_deleted_id);
    for (std::size_t groups = from_.count(); groups > 0; --groups) {
      const std::string_view name = from_.bytes();
      const store::StreamId position = take_id();
      const auto entries_read = static_cast<std::int64_t>(from_.number());
      if (!from_.ok() || stream_.find_group(name) != nullptr) return false;
      store::ConsumerGroup& group = stream_.create_group(name, position, entries_read);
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

  bool set_position() {
    store::ConsumerGroup& group = take_group();
    const store::StreamId position = take_id();
    group.set_position(position, from_.signed_number());
    return true;
  }

  bool set_consumer_times() {
    store::ConsumerGroup& group = take_group();
    store::Consumer& consumer = take_consumer(group);
    group.saw(consumer, take_time());
    if (from_.flag()) group.served(consumer, take_time());
    return true;
  }

  bool set_pending() {
    store::ConsumerGroup& group = take_group();
    store::Delivery delivery{.id = take_id()};
    if (from_.flag()) {
      delivery.consumer = &take_consumer(group);
      delivery.delivered_ms = take_time();
    }
    delivery.count = from_.number();
    delivery.order = from_.number(~std::uint64_t{0} >> 1);
    group.import_pending(delivery);
    return true;
  }

  // The source does not know what has arrived here, so what it removes may be missing.
  bool remove(ValueEdit edit) {
    store::ConsumerGroup* const group = stream_.find_group(from_.bytes());
    if (edit == ValueEdit::kPendingRemove) {
      const store::StreamId id = take_id();
      if (group != nullptr) group->acknowledge(id);
    } else if (edit == ValueEdit::kConsumerRemove) {
      const std::string_view name = from_.bytes();
      store::Consumer* const consumer = group == nullptr ? nullptr : group->find_consumer(name);
      if (consumer != nullptr) group->remove_consumer(*consumer, breather_);
    } else if (group != nullptr) {
      stream_.destroy_group(*group, breather_);
    }
    return true;
  }

  bool set_producer_state() {
    const store::StreamProducers::Limits limits{from_.number(), from_.number()};
    if (!limits.valid() || stream_.producers().size() != 0) return false;
    stream_.producers().limits = limits;
    stream_.producers().totals = {from_.number(), from_.number()};
    return true;
  }

  bool add_message() {
    const std::string_view producer = from_.bytes();
    const std::string_view name = from_.bytes();
    const store::StreamId id = take_id();
    store::Steps steps(breather_);
    stream_.producers().add(producer, name, id, take_time(), steps);
    return true;
  }

  const store::Store& store_;
  store::Stream& stream_;
  store::Decoder& from_;
  store::Breather& breather_;
};

}  // namespace

store::Encoder& put_wall_time(store::Encoder& to, const store::Store& store, std::uint64_t logical_ms) {
  return to.number(static_cast<std::uint64_t>(std::max<std::int64_t>(store.to_wall_ms(logical_ms), 0)));
}

void put_stream_state(const store::Stream& stream, store::Encoder& to) {
  put_stream_id(put_edit(to, ValueEdit::kStreamState), stream.last_id());
  put_stream_id(to, stream.max_deleted_id()).number(stream.entries_added()).number(0);
}

bool apply_stream_edit(const store::Store& store, store::Stream& stream, ValueEdit edit, store::Decoder& from,
                       store::Breather& breather) {
  return StreamEditor(store, stream, from, breather).apply(edit);
}

}  // namespace redraft::commands
