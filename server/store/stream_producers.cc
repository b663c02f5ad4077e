#include "server/store/stream_producers.h"

#include <xxhash.h>

#include <algorithm>

#include "base/check.h"
#include "server/store/stream.h"

namespace redraft::store {
namespace {

// The memory budget of scripts depends on this size, so changing it needs a new feature level.
std::uint64_t size_of_message(const StreamProducers::Message& message) {
  constexpr std::uint64_t kOverhead = 240;
  return kOverhead + message.producer.size() + message.name.size();
}

}  // namespace

const StreamProducers::Message* StreamProducers::find(std::string_view producer, std::string_view name,
                                                      std::uint64_t now_ms) const {
  const auto sender = producers_.find(producer);
  if (sender == producers_.end()) return nullptr;
  const auto found = sender->second.by_name.find(name);
  return found == sender->second.by_name.end() || found->second->expires_ms <= now_ms ? nullptr : found->second;
}

void StreamProducers::add(std::string_view producer, std::string_view name, StreamId id, std::uint64_t expires_ms,
                          Steps& steps) {
  auto sender = producers_.find(producer);
  while (sender != producers_.end() &&
         (sender->second.by_name.size() >= limits.messages || sender->second.by_name.contains(name))) {
    drop_oldest(producer);
    sender = producers_.find(producer);
    steps.step();
  }
  if (sender != producers_.end()) expires_ms = std::max(expires_ms, sender->second.newest->expires_ms);
  Message* const made = insert({std::string(producer), std::string(name), id, expires_ms, last_number_ + 1});
  ensure(made != nullptr && link(*made), "a new message has a new number and a new name");
  if (!stream_.journaled) return;
  stream_.remember<Stream>(producer.size(),
                           [who = std::string(producer)](Stream& stream) { stream.producers().drop_newest(who); });
}

StreamProducers::Message* StreamProducers::insert(Message message) {
  const Order order{message.expires_ms, message.number};
  const auto [at, is_new] = messages_.try_emplace(order, std::move(message));
  if (!is_new) return nullptr;
  Message& made = at->second;
  made.next = nullptr;
  made.epoch = stream_.shared_.epoch;
  last_number_ = std::max(last_number_, made.number);
  bytes_ += size_of_message(made);
  stream_.add_bytes(static_cast<std::int64_t>(size_of_message(made)));
  return &made;
}

bool StreamProducers::link(Message& message) {
  Producer& sender = producers_[message.producer];
  if (!sender.by_name.emplace(message.name, &message).second) return false;
  (sender.newest == nullptr ? sender.oldest : sender.newest->next) = &message;
  sender.newest = &message;
  return true;
}

void StreamProducers::drop_oldest(std::string_view producer) {
  const auto sender = producers_.find(producer);
  const Message& message = *sender->second.oldest;
  if (stream_.journaled) {
    stream_.remember<Stream>(size_of_message(message),
                             [message](Stream& stream) { stream.producers().restore_oldest(message); });
  }
  if (stream_.must_copy(message.epoch)) put_part(stream_.shared_, stream_.id(), part_of(message));
  sender->second.by_name.erase(message.name);
  sender->second.oldest = message.next;
  if (message.next == nullptr) producers_.erase(sender);
  erase(message);
}

void StreamProducers::drop_newest(std::string_view producer) {
  const auto sender = producers_.find(producer);
  const Message& message = *sender->second.newest;
  if (&message == sender->second.oldest) return drop_oldest(producer);
  Message* previous = sender->second.oldest;
  while (previous->next != &message) previous = previous->next;
  previous->next = nullptr;
  sender->second.newest = previous;
  sender->second.by_name.erase(message.name);
  erase(message);
}

void StreamProducers::restore_oldest(const Message& message) {
  Message* const made = insert(message);
  ensure(made != nullptr, "a dropped message has kept its place in the order");
  Producer& sender = producers_[made->producer];
  sender.by_name.emplace(made->name, made);
  made->next = std::exchange(sender.oldest, made);
  if (sender.newest == nullptr) sender.newest = made;
}

void StreamProducers::erase(const Message& message) {
  bytes_ -= size_of_message(message);
  stream_.add_bytes(-static_cast<std::int64_t>(size_of_message(message)));
  messages_.erase(Order{message.expires_ms, message.number});
}

// The first message to expire is the oldest one of its producer.
void StreamProducers::drop_expired(std::uint64_t now_ms, std::size_t count) {
  for (; count > 0 && !messages_.empty() && messages_.begin()->second.expires_ms <= now_ms; --count) {
    drop_oldest(messages_.begin()->second.producer);
  }
}

void StreamProducers::clear(Steps& steps) {
  while (!messages_.empty()) {
    drop_oldest(messages_.begin()->second.producer);
    steps.step();
  }
}

StreamProducers::Tracked StreamProducers::tracked(std::uint64_t now_ms, Steps& steps) const {
  Tracked left{producers_.size(), messages_.size()};
  for (const auto& [order, message] : messages_) {
    if (message.expires_ms > now_ms) break;
    --left.messages;
    if (message.next == nullptr) --left.producers;
    steps.step();
  }
  return left;
}

// ---- Snapshot, digest, copy, freeing

RecordBody StreamProducers::part_of(const Message& message) {
  RecordBody body;
  body.push_back(kMessage);
  put_bytes(body, message.producer);
  put_bytes(body, message.name);
  for (const std::uint64_t number : {message.id.ms, message.id.seq, message.expires_ms, message.number}) {
    put_number(body, number);
  }
  return body;
}

bool StreamProducers::walk(std::string& to, std::size_t bytes_max) {
  const std::size_t begin = to.size();
  const Epoch epoch = stream_.shared_.epoch;
  for (auto at = messages_.lower_bound(walk_next_); at != messages_.end(); ++at) {
    walk_next_ = at->first;
    if (at->second.epoch >= epoch) continue;
    if (to.size() - begin >= bytes_max) return false;
    put_part(stream_.shared_, stream_.id(), part_of(at->second));
    at->second.epoch = epoch;
  }
  return true;
}

void StreamProducers::encode(std::string& to) const {
  for (const auto& [order, message] : messages_) put_bytes(to, part_of(message));
}

Status StreamProducers::restore(std::string_view from) {
  Message message;
  std::string_view producer;
  std::string_view name;
  if (!take_bytes(from, producer) || !take_bytes(from, name) || !take_number(from, message.id.ms) ||
      !take_number(from, message.id.seq) || !take_number(from, message.expires_ms) ||
      !take_number(from, message.number) || !from.empty() || message.number >> 63 != 0) {
    return malformed("message of a stream producer");
  }
  message.producer = producer;
  message.name = name;
  if (insert(std::move(message)) == nullptr) return malformed("stream: duplicate message of a producer");
  return Done{};
}

bool StreamProducers::restore_end() {
  return std::ranges::all_of(messages_, [this](auto& item) { return link(item.second); });
}

// The totals and the expiry times are left out, because DUMP and RESTORE do not always preserve them.
std::uint64_t StreamProducers::digest(std::uint64_t before, Steps& steps) const {
  if (messages_.empty() && limits == Limits{}) return before;
  std::string body;
  put_number(body, limits.duration_s);
  put_number(body, limits.messages);
  std::uint64_t digest = XXH3_64bits_withSeed(body.data(), body.size(), before);
  for (const auto& [name, producer] : producers_) {
    for (const Message* message = producer.oldest; message != nullptr; message = message->next) {
      body.clear();
      put_bytes(body, name);
      put_bytes(body, message->name);
      put_number(body, message->id.ms);
      put_number(body, message->id.seq);
      digest = XXH3_64bits_withSeed(body.data(), body.size(), digest);
      steps.step(body.size());
    }
  }
  return digest;
}

void StreamProducers::copy_to(StreamProducers& other, Steps& steps) const {
  other.limits = limits;
  other.totals = totals;
  for (const auto& [order, message] : messages_) {
    other.link(*other.insert(message));
    steps.step();
  }
}

// The stream's destructor takes the bytes off the store's memory count.
bool StreamProducers::free_some(std::size_t& elements) {
  for (; elements > 0 && !producers_.empty(); --elements) {
    auto& by_name = producers_.begin()->second.by_name;
    if (!by_name.empty()) by_name.erase(by_name.begin());
    if (by_name.empty()) producers_.erase(producers_.begin());
  }
  for (; elements > 0 && !messages_.empty(); --elements) messages_.erase(messages_.begin());
  return messages_.empty();
}

}  // namespace redraft::store
