#include "server/replica/shards/moves/stream_copy.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "server/commands/shards/stream_parts.h"

namespace redraft::replica {

namespace {

using commands::put_edit;
using commands::put_stream_id;
using commands::put_wall_time;
using commands::ValueEdit;

// Sends a stream's entries in order, and repeats deletions and trimming.
class StreamEntriesCopy {
 public:
  explicit StreamEntriesCopy(const store::Stream& stream) : stream_(stream), added_(stream.entries_added()) {}

  void erased(store::StreamId id) {
    if (id <= sent_) erased_.push_back(id);
  }

  bool encode(store::Encoder& to, std::size_t bytes_max) {
    for (; !erased_.empty() && to.size() < bytes_max; erased_.pop_front()) {
      put_stream_id(put_edit(to, ValueEdit::kStreamErase), erased_.front());
    }
    if (!erased_.empty()) return false;
    put_stream_id(put_edit(to, ValueEdit::kStreamTrim).flag(stream_.size() == 0), stream_.first_entry());
    store::StreamId next = sent_;
    if (next.increment()) {
      for (store::Stream::Cursor cursor(stream_, next, store::kStreamIdMax); cursor.next();) {
        sent_ = cursor.id();
        const store::Stream::Fields fields = cursor.fields();
        put_stream_id(put_edit(to, ValueEdit::kStreamAppend), sent_).number(fields.size());
        for (const std::string_view field : fields) to.bytes(field);
        if (to.size() >= bytes_max) return false;
      }
    }
    added_ = stream_.entries_added();
    return true;
  }

  [[nodiscard]] std::uint64_t backlog() const {
    return erased_.size() + std::min<std::uint64_t>(stream_.entries_added() - added_, stream_.size());
  }

 private:
  const store::Stream& stream_;
  store::StreamId sent_;  // the last id that the target has got
  std::uint64_t added_;   // the stream's count of added entries when the target was last up to date
  std::deque<store::StreamId> erased_;
};

// Scans the pending entries of all groups, and then sends the present state of each one that has changed.
class PendingCopy {
 public:
  PendingCopy(const store::Store& store, const store::Stream& stream) : store_(store), stream_(stream) {}

  void changed(std::string_view group, store::StreamId id) {
    Place place{group, id};
    if (!unsent_ || place < *unsent_) changed_.insert(std::move(place));
  }
  void removed(std::string_view group, std::optional<std::string_view> consumer) {
    removals_.emplace_back(group, consumer);
  }

  // The removals come first, because the entries are sent as they are now.
  bool encode(store::Encoder& to, std::size_t bytes_max) {
    for (; !removals_.empty() && to.size() < bytes_max; removals_.pop_front()) {
      const auto& [group, consumer] = removals_.front();
      put_edit(to, consumer ? ValueEdit::kConsumerRemove : ValueEdit::kGroupRemove).bytes(group);
      if (consumer) to.bytes(*consumer);
    }
    if (unsent_ && to.size() < bytes_max) scan(to, bytes_max);
    for (; !changed_.empty() && to.size() < bytes_max; changed_.erase(changed_.begin())) {
      const auto& [name, id] = *changed_.begin();
      const store::ConsumerGroup* const group = stream_.find_group(name);
      const store::Delivery* const delivery = group == nullptr ? nullptr : group->pending().find(id);
      delivery != nullptr ? put_delivery(to, name, *delivery)
                          : void(put_stream_id(put_edit(to, ValueEdit::kPendingRemove).bytes(name), id));
    }
    return backlog() == 0;
  }

  [[nodiscard]] std::uint64_t backlog() const {
    return removals_.size() + changed_.size() + (unsent_ ? stream_.size() + 1 : 0);
  }

 private:
  using Place = std::pair<std::string, store::StreamId>;  // group and id

  void scan(store::Encoder& to, std::size_t bytes_max) {
    const Place from = *std::exchange(unsent_, std::nullopt);
    const store::Stream::Groups& groups = stream_.groups();
    for (auto group = groups.lower_bound(from.first); group != groups.end() && !unsent_; ++group) {
      const store::StreamId first = group->first == from.first ? from.second : store::StreamId{};
      group->second->pending().for_each(first, [&](const store::Delivery& delivery) {
        to.size() < bytes_max ? put_delivery(to, group->first, delivery)
                              : void(unsent_.emplace(group->first, delivery.id));
        return !unsent_;
      });
    }
  }

  void put_delivery(store::Encoder& to, std::string_view group, const store::Delivery& delivery) const {
    put_stream_id(put_edit(to, ValueEdit::kPendingSet).bytes(group), delivery.id).flag(delivery.consumer != nullptr);
    if (delivery.consumer != nullptr) put_wall_time(to.bytes(delivery.consumer->name), store_, delivery.delivered_ms);
    to.number(delivery.count).number(delivery.order);
  }

  const store::Store& store_;
  const store::Stream& stream_;
  std::optional<Place> unsent_ = Place();  // where the scan continues, unless it has ended
  std::set<Place> changed_;
  std::deque<std::pair<std::string, std::optional<std::string>>> removals_;  // of a group, or of its consumer
};

// Sends what changes with every read or write, and is small for each group, consumer and producer: their positions,
// times and messages. The stream must not change between the calls.
class StreamStateCopy {
 public:
  StreamStateCopy(const store::Store& store, const store::Stream& stream)
      : store_(store), stream_(stream), group_(stream.groups().begin()), producer_(stream.producers().all().begin()) {}

  bool encode(store::Encoder& to, std::size_t bytes_max) {
    while (group_ != stream_.groups().end() && to.size() < bytes_max) put_next_of_group(to);
    while (producer_ != stream_.producers().all().end() && to.size() < bytes_max) {
      message_ = message_ == nullptr ? producer_->second.oldest : message_->next;
      if (message_ == nullptr) {
        ++producer_;
        continue;
      }
      put_edit(to, ValueEdit::kProducerMessage).bytes(message_->producer).bytes(message_->name);
      put_wall_time(put_stream_id(to, message_->id), store_, message_->expires_ms);
    }
    return group_ == stream_.groups().end() && producer_ == stream_.producers().all().end();
  }

 private:
  void put_next_of_group(store::Encoder& to) {
    const store::ConsumerGroup& group = *group_->second;
    consumer_ = consumer_ ? std::next(*consumer_) : group.consumers().begin();
    if (*consumer_ == group.consumers().end()) {
      put_stream_id(put_edit(to, ValueEdit::kGroupPosition).bytes(group.name()), group.last_id());
      to.signed_number(group.entries_read());
      consumer_.reset();
      ++group_;
      return;
    }
    const store::Consumer& consumer = *(*consumer_)->second;
    put_edit(to, ValueEdit::kConsumerTimes).bytes(group.name()).bytes(consumer.name);
    put_wall_time(to, store_, consumer.seen_ms).flag(consumer.active_ms >= 0);
    if (consumer.active_ms >= 0) put_wall_time(to, store_, static_cast<std::uint64_t>(consumer.active_ms));
  }

  const store::Store& store_;
  const store::Stream& stream_;
  store::Stream::Groups::const_iterator group_;
  std::optional<store::ConsumerGroup::Consumers::const_iterator> consumer_;  // the last one sent of that group
  store::StreamProducers::Producers::const_iterator producer_;
  const store::StreamProducers::Message* message_ = nullptr;  // the last one sent of that producer
};

class StreamCopy final : public ValueCopy {
 public:
  StreamCopy(const store::Store& store, const store::Stream& stream)
      : store_(store), stream_(stream), entries_(stream), pending_(store, stream) {}

  void entry_erased(const store::Object& /*value*/, store::StreamId id) override { entries_.erased(id); }
  void pending_changed(const store::Object& /*value*/, std::string_view group, store::StreamId id) override {
    pending_.changed(group, id);
  }
  void consumer_removed(const store::Object& /*value*/, std::string_view group, std::string_view name) override {
    pending_.removed(group, name);
  }
  void group_removed(const store::Object& /*value*/, std::string_view group) override {
    pending_.removed(group, std::nullopt);
  }

  bool encode(store::Encoder& to, std::size_t bytes_max) override {
    return entries_.encode(to, bytes_max) && pending_.encode(to, bytes_max);
  }

  [[nodiscard]] std::uint64_t backlog() const override { return entries_.backlog() + pending_.backlog(); }

  bool finish(store::Encoder& to, std::size_t bytes_max) override {
    if (!state_) {
      commands::put_stream_state(stream_, to);
      const store::StreamProducers& producers = stream_.producers();
      put_edit(to, ValueEdit::kProducerState).number(producers.limits.duration_s).number(producers.limits.messages);
      to.number(producers.totals.added).number(producers.totals.duplicates);
      state_.emplace(store_, stream_);
    }
    return state_->encode(to, bytes_max);
  }

 private:
  const store::Store& store_;
  const store::Stream& stream_;
  StreamEntriesCopy entries_;
  PendingCopy pending_;
  std::optional<StreamStateCopy> state_;
};

}  // namespace

std::unique_ptr<ValueCopy> make_stream_copy(const store::Store& store, const store::Stream& stream) {
  return std::make_unique<StreamCopy>(store, stream);
}

}  // namespace redraft::replica
