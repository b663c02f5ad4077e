#include "server/store/consumer_group.h"

#include <xxhash.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "server/store/stream.h"

namespace redraft::store {
namespace {

// A consumer's own list is made again from the group's, so the walk does not look at its chunks.
constexpr auto kNothing = [](auto&) {};

void put_id(std::string& to, StreamId id) {
  put_number(to, id.ms);
  put_number(to, id.seq);
}

bool take_id(std::string_view& from, StreamId& id) {
  return take_number(from, id.ms) && take_number(from, id.seq);
}

}  // namespace

ConsumerGroup::ConsumerGroup(Stream& stream, std::uint64_t number, std::string_view name, StreamId last_id,
                             std::int64_t entries_read)
    : stream_(stream),
      number_(number),
      name_(name),
      last_id_(last_id),
      entries_read_(entries_read),
      epoch_(stream.shared_.epoch) {
  count_bytes(kGroupBytes);
}

ConsumerGroup::~ConsumerGroup() {
  count_bytes(-bytes_);
}

void ConsumerGroup::count_bytes(std::int64_t bytes) {
  bytes_ += bytes;
  stream_.add_bytes(bytes);
}

// ---- The journal. Its steps name the group and its consumers, because they may be applied to a copy.

template <class Step>
void ConsumerGroup::remember(Step step) const {
  stream_.remember<Stream>(
      name_.size(), [own = name_, reverse = std::move(step)](Stream& stream) { reverse(*stream.find_group(own)); });
}

void ConsumerGroup::remember_delivery(StreamId id) const {
  const Delivery* const present = pending_.find(id);
  if (present == nullptr) return remember([id](ConsumerGroup& group) { group.acknowledge(id); });
  const auto owner = present->consumer == nullptr ? std::nullopt : std::optional(present->consumer->name);
  remember([before = *present, owner](ConsumerGroup& group) {
    Delivery restored = before;
    restored.consumer = owner ? group.find_consumer(*owner) : nullptr;
    group.put_pending(restored);
  });
}

// ---- Parts

void ConsumerGroup::write(const RecordBody& body) const {
  put_part(stream_.shared_, stream_.id(), body);
}

void ConsumerGroup::before_change() {
  if (stream_.journaled) {
    remember([last = last_id_, read = entries_read_, order = order_](ConsumerGroup& group) {
      group.set_position(last, read);
      group.order_ = order;
    });
  }
  if (stream_.must_copy(epoch_)) write(head_part());
  epoch_ = stream_.shared_.epoch;
}

void ConsumerGroup::before_change(Consumer& consumer) {
  if (stream_.journaled) {
    remember([who = consumer.name, seen_ms = consumer.seen_ms, active_ms = consumer.active_ms](ConsumerGroup& group) {
      Consumer& changed = *group.find_consumer(who);
      group.saw(changed, seen_ms);
      changed.active_ms = active_ms;
    });
  }
  if (stream_.must_copy(consumer.epoch)) write(consumer_part(consumer));
  consumer.epoch = stream_.shared_.epoch;
}

auto ConsumerGroup::before_chunk() {
  return [this](Chunk& chunk) {
    if (stream_.must_copy(chunk.epoch)) write(pending_part(chunk));
    chunk.epoch = stream_.shared_.epoch;
  };
}

RecordBody ConsumerGroup::head_part() const {
  RecordBody body;
  body.push_back(kHead);
  put_number(body, number_);
  put_bytes(body, name_);
  put_id(body.text(), last_id_);
  put_number(body, static_cast<std::uint64_t>(entries_read_));
  put_number(body, next_consumer_);
  if (order_ != 0) put_number(body, order_);
  return body;
}

RecordBody ConsumerGroup::consumer_part(const Consumer& consumer) const {
  RecordBody body;
  body.push_back(kConsumer);
  put_number(body, number_);
  put_number(body, consumer.number);
  put_bytes(body, consumer.name);
  put_number(body, consumer.seen_ms);
  put_number(body, static_cast<std::uint64_t>(consumer.active_ms));
  return body;
}

RecordBody ConsumerGroup::pending_part(const Chunk& chunk) const {
  const bool ordered = std::ranges::any_of(chunk.items, [](const Delivery& delivery) { return delivery.order != 0; });
  RecordBody body;
  body.push_back(ordered ? kOrderedPending : kPending);
  put_number(body, number_);
  put_number(body, chunk.items.size());
  for (const Delivery& delivery : chunk.items) {
    put_id(body.text(), delivery.id);
    put_number(body, delivery.delivered_ms);
    put_number(body, delivery.count);
    put_number(body, delivery.consumer == nullptr ? 0 : delivery.consumer->number);
    if (ordered) put_number(body, delivery.order);
  }
  return body;
}

// ---- Consumers and what is pending

void ConsumerGroup::set_position(StreamId last_id, std::int64_t entries_read) {
  before_change();
  last_id_ = last_id;
  entries_read_ = entries_read;
}

Consumer* ConsumerGroup::find_consumer(std::string_view name) const {
  const auto found = consumers_.find(name);
  return found == consumers_.end() ? nullptr : found->second.get();
}

Consumer& ConsumerGroup::create_consumer(std::string_view name, std::uint64_t now_ms) {
  before_change();
  if (stream_.journaled) {
    remember([who = std::string(name)](ConsumerGroup& group) {
      NoBreather nobody;  // nothing is pending for the consumer by then
      group.remove_consumer(*group.find_consumer(who), nobody);
    });
  }
  auto consumer = std::make_unique<Consumer>();
  consumer->name = name;
  consumer->number = next_consumer_++;
  consumer->seen_ms = now_ms;
  consumer->epoch = stream_.shared_.epoch;
  count_bytes(kConsumerBytes + static_cast<std::int64_t>(name.size()));
  consumer_name_bytes_ += name.size();
  Consumer& made = *consumer;
  consumers_.emplace(made.name, std::move(consumer));
  return made;
}

std::uint64_t ConsumerGroup::remove_consumer(Consumer& consumer, Breather& breather) {
  stream_.report(&ValueObserver::consumer_removed, std::string_view(name_), std::string_view(consumer.name));
  const std::uint64_t pending = consumer.owned.size();
  Steps steps(breather);
  consumer.owned.for_each({}, [&](const Consumer::Owned& owned) {
    steps.step();
    if (stream_.journaled) remember_delivery(owned.id);
    return pending_.erase(owned.id, before_chunk());
  });
  count_bytes(-kConsumerBytes - static_cast<std::int64_t>(consumer.name.size()) -
              static_cast<std::int64_t>(pending) * kPendingBytes);
  before_change(consumer);
  if (stream_.journaled) remember([who = consumer.name](ConsumerGroup& group) { group.create_consumer(who, 0); });
  consumer_name_bytes_ -= consumer.name.size();
  consumers_.erase(consumers_.find(consumer.name));
  return pending;
}

void ConsumerGroup::saw(Consumer& consumer, std::uint64_t now_ms) {
  before_change(consumer);
  consumer.seen_ms = now_ms;
}

void ConsumerGroup::served(Consumer& consumer, std::uint64_t now_ms) {
  before_change(consumer);
  consumer.active_ms = static_cast<std::int64_t>(now_ms);
}

void ConsumerGroup::own(Consumer* consumer, StreamId id) {
  if (consumer == nullptr) {
    ++released_;
  } else {
    consumer->owned.insert(Consumer::Owned{id}, stream_.shared_.epoch, kNothing);
  }
}

void ConsumerGroup::disown(Consumer* consumer, StreamId id) {
  if (consumer == nullptr) {
    --released_;
  } else {
    consumer->owned.erase(id, kNothing);
  }
}

void ConsumerGroup::put_pending(const Delivery& delivery) {
  if (stream_.journaled) remember_delivery(delivery.id);
  stream_.report(&ValueObserver::pending_changed, std::string_view(name_), delivery.id);
  if (oldest_ != nullptr && age_of(delivery) < oldest_->end) {
    oldest_->ages.insert(age_of(delivery));
    if (oldest_->ages.size() > oldest_max()) drop_last_of_oldest();
  }
  Delivery* const known = pending_.find_for_change(delivery.id, before_chunk());
  if (known == nullptr) {
    pending_.insert(delivery, stream_.shared_.epoch, before_chunk());
    count_bytes(kPendingBytes);
    own(delivery.consumer, delivery.id);
    return;
  }
  if (known->consumer != delivery.consumer) {
    disown(known->consumer, delivery.id);
    own(delivery.consumer, delivery.id);
  }
  *known = delivery;
}

void ConsumerGroup::deliver(StreamId id, Consumer& consumer, std::uint64_t delivered_ms, std::uint64_t count) {
  put_pending({id, delivered_ms, count, &consumer, order_});
}

void ConsumerGroup::import_pending(const Delivery& delivery) {
  before_change();
  order_ = std::max(order_, delivery.order);
  put_pending(delivery);
}

void ConsumerGroup::advance_order() {
  before_change();
  ++order_;
}

void ConsumerGroup::release(StreamId id, std::uint64_t count) {
  advance_order();
  put_pending({id, 0, count, nullptr, order_});
}

ConsumerGroup::Age ConsumerGroup::age_of(const Delivery& delivery) {
  return {delivery.consumer != nullptr, delivery.delivered_ms, delivery.order, delivery.id};
}

// Adds the next `count` entries, and returns the first of them.
std::set<ConsumerGroup::Age>::iterator ConsumerGroup::extend_oldest(std::size_t count, Steps& steps) const {
  const Age begin = oldest_->end;
  Age end = kAfterAll;
  std::vector<Age> next;  // a heap, with the youngest on top
  pending_.for_each({}, [&](const Delivery& delivery) {
    steps.step();
    const Age age = age_of(delivery);
    if (age >= end || age < begin) return true;
    next.push_back(age);
    std::push_heap(next.begin(), next.end());
    if (next.size() <= count) return true;
    std::pop_heap(next.begin(), next.end());
    end = next.back();
    next.pop_back();
    return true;
  });
  for (const Age& age : next) {
    steps.step();
    oldest_->ages.insert(age);
  }
  oldest_->end = end;
  return oldest_->ages.lower_bound(begin);
}

void ConsumerGroup::drop_last_of_oldest() const {
  oldest_->end = oldest_->ages.extract(std::prev(oldest_->ages.end())).value();
}

void ConsumerGroup::for_each_idle(std::uint64_t latest_ms, Steps& steps,
                                  const std::function<bool(const Delivery&)>& visit) const {
  if (oldest_ == nullptr) oldest_ = std::make_unique<Oldest>();
  std::set<Age>& ages = oldest_->ages;
  std::size_t extension = oldest_max();
  for (auto at = ages.begin();; steps.step()) {
    if (at == ages.end() && oldest_->end != kAfterAll)
      at = extend_oldest(std::exchange(extension, 2 * extension), steps);
    if (at == ages.end() || (at->owned && at->delivered_ms > latest_ms)) break;
    const Delivery* const delivery = pending_.find(at->id);
    const bool is_current = delivery != nullptr && age_of(*delivery) == *at;
    const bool is_there = is_current && stream_.contains(at->id);
    if (is_there && at->delivered_ms <= latest_ms && !visit(*delivery)) break;
    // RESTORE can make an id pending that XADD gives out later.
    const bool stays = is_there || (is_current && at->id > stream_.last_id());
    at = stays ? std::next(at) : ages.erase(at);
  }
  for (; ages.size() > 2 * oldest_max(); steps.step()) drop_last_of_oldest();
}

bool ConsumerGroup::acknowledge(StreamId id) {
  const Delivery* delivery = pending_.find(id);
  if (delivery == nullptr) return false;
  if (stream_.journaled) remember_delivery(id);
  stream_.report(&ValueObserver::pending_changed, std::string_view(name_), id);
  disown(delivery->consumer, id);
  pending_.erase(id, before_chunk());
  count_bytes(-kPendingBytes);
  return true;
}

// ---- Snapshot, digest, copy, freeing

void ConsumerGroup::begin_walk() {
  walked_ = Walked::kHead;
  walk_consumer_.clear();
  walk_pending_ = {};
}

// What comes behind the place reached and was not there when the walk began has the walk's epoch already.
bool ConsumerGroup::walk(std::string& to, std::size_t bytes_max) {
  const std::size_t begin = to.size();
  const Epoch epoch = stream_.shared_.epoch;
  const auto full = [&] { return to.size() - begin >= bytes_max; };
  if (walked_ == Walked::kHead) {
    if (std::exchange(epoch_, epoch) < epoch) write(head_part());
    walked_ = Walked::kConsumers;
  }
  if (walked_ == Walked::kConsumers) {
    for (auto at = consumers_.lower_bound(walk_consumer_); at != consumers_.end(); ++at) {
      if (full()) {
        walk_consumer_ = at->first;
        return false;
      }
      if (std::exchange(at->second->epoch, epoch) < epoch) write(consumer_part(*at->second));
    }
    walked_ = Walked::kPending;
  }
  if (walked_ == Walked::kPending) {
    auto& chunks = pending_.chunks();
    for (auto at = chunks.lower_bound(walk_pending_); at != chunks.end(); ++at) {
      if (full()) {
        walk_pending_ = at->first;
        return false;
      }
      if (std::exchange(at->second.epoch, epoch) < epoch) write(pending_part(at->second));
    }
    walked_ = Walked::kAll;
  }
  return true;
}

void ConsumerGroup::encode(std::string& to) const {
  put_bytes(to, head_part());
  for (const auto& [name, consumer] : consumers_) put_bytes(to, consumer_part(*consumer));
  for (const auto& [first, chunk] : pending_.chunks()) put_bytes(to, pending_part(chunk));
}

Consumer& ConsumerGroup::numbered(std::uint64_t number) {
  std::unique_ptr<Consumer>& consumer = restored_[number];
  if (consumer == nullptr) {
    consumer = std::make_unique<Consumer>();
    consumer->epoch = stream_.shared_.epoch;
  }
  return *consumer;
}

Status ConsumerGroup::restore(char kind, std::string_view from) {
  std::uint64_t number = 0;
  std::string_view name;
  if (kind == kHead) {
    std::uint64_t read = 0;
    if (std::exchange(restored_head_, true) || !take_bytes(from, name) || !take_id(from, last_id_) ||
        !take_number(from, read) || !take_number(from, next_consumer_) ||
        (!from.empty() && !take_number(from, order_)) || !from.empty()) {
      return malformed("consumer group");
    }
    name_ = name;
    entries_read_ = static_cast<std::int64_t>(read);
    epoch_ = stream_.shared_.epoch;
    count_bytes(kGroupBytes);
    return Done{};
  }
  if (!take_number(from, number)) return malformed("part of a consumer group");
  if (kind == kConsumer) {
    std::uint64_t active = 0;
    Consumer& consumer = numbered(number);
    if (number == 0 || consumer.number != 0 || !take_bytes(from, name) || !take_number(from, consumer.seen_ms) ||
        !take_number(from, active) || !from.empty()) {
      return malformed("consumer");
    }
    consumer.number = number;
    consumer.name = name;
    consumer.active_ms = static_cast<std::int64_t>(active);
    count_bytes(kConsumerBytes + static_cast<std::int64_t>(name.size()));
    return Done{};
  }
  const bool ordered = kind == kOrderedPending;
  if ((kind != kPending && !ordered) || number > from.size()) return malformed("part of a consumer group");
  Chunk chunk{stream_.shared_.epoch, {}};
  chunk.items.reserve(number);
  for (; number > 0; --number) {
    Delivery delivery;
    std::uint64_t consumer = 0;
    if (!take_id(from, delivery.id) || !take_number(from, delivery.delivered_ms) ||
        !take_number(from, delivery.count) || !take_number(from, consumer) ||
        (ordered && !take_number(from, delivery.order)) ||
        (!chunk.items.empty() && delivery.id <= chunk.items.back().id)) {
      return malformed("pending entry");
    }
    if (consumer != 0 || !ordered) delivery.consumer = &numbered(consumer);
    chunk.items.push_back(delivery);
    count_bytes(kPendingBytes);
  }
  return from.empty() && pending_.restore(std::move(chunk)) ? Status(Done{}) : Status(malformed("pending entries"));
}

bool ConsumerGroup::restore_end() {
  for (auto& [number, consumer] : restored_) {
    if (consumer->number == 0) return false;
    const std::string_view name = consumer->name;
    if (!consumers_.emplace(name, std::move(consumer)).second) return false;
    consumer_name_bytes_ += name.size();
  }
  restored_.clear();
  bool in_order = true;
  const StreamId* previous = nullptr;
  pending_.for_each({}, [&](const Delivery& delivery) {
    in_order = previous == nullptr || *previous < delivery.id;
    previous = &delivery.id;
    if (in_order) own(delivery.consumer, delivery.id);
    return in_order;
  });
  return restored_head_ && in_order;
}

std::uint64_t ConsumerGroup::digest(Steps& steps) const {
  std::uint64_t digest = 1;
  const auto add = [&](const std::string& body) {
    steps.step();
    digest = XXH3_64bits_withSeed(body.data(), body.size(), digest);
  };
  // Not by parts: how what is pending lies in chunks, and who has which number, is no content.
  std::string head = name_;
  put_id(head, last_id_);
  put_number(head, static_cast<std::uint64_t>(entries_read_));
  add(head);
  for (const auto& [name, consumer] : consumers_) {
    std::string body(name);
    put_number(body, consumer->seen_ms);
    put_number(body, static_cast<std::uint64_t>(consumer->active_ms));
    add(body);
  }
  pending_.for_each({}, [&](const Delivery& delivery) {
    std::string body = delivery.consumer == nullptr ? std::string() : delivery.consumer->name;
    put_id(body, delivery.id);
    put_number(body, delivery.delivered_ms);
    put_number(body, delivery.count);
    if (delivery.consumer == nullptr) body.push_back('r');
    add(body);
    return true;
  });
  return digest;
}

std::unique_ptr<ConsumerGroup> ConsumerGroup::copy(Stream& stream, Steps& steps) const {
  auto made = std::make_unique<ConsumerGroup>(stream, number_, name_, last_id_, entries_read_);
  for (const auto& [name, consumer] : consumers_) {
    steps.step();
    made->create_consumer(name, consumer->seen_ms).active_ms = consumer->active_ms;
  }
  pending_.for_each({}, [&](const Delivery& delivery) {
    steps.step();
    Delivery copied = delivery;
    if (delivery.consumer != nullptr) copied.consumer = made->find_consumer(delivery.consumer->name);
    made->put_pending(copied);
    return true;
  });
  made->order_ = order_;
  return made;
}

bool ConsumerGroup::free_some(std::size_t& elements) {
  for (auto& chunks = pending_.chunks(); elements > 0 && !chunks.empty(); --elements) chunks.erase(chunks.begin());
  for (; elements > 0 && !consumers_.empty(); --elements) consumers_.erase(consumers_.begin());
  return pending_.chunks().empty() && consumers_.empty();
}

}  // namespace redraft::store
