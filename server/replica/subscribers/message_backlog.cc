#include "server/replica/subscribers/message_backlog.h"

#include <algorithm>

#include "server/store/codec.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kChunkBytesMax = std::size_t{64} << 10;
constexpr std::size_t kChunksMin = 16;  // a small backlog has small chunks, because a chunk is dropped whole
constexpr std::size_t kHeaderBytesMax = 64;

}  // namespace

void MessageBacklog::reset(std::uint64_t index, std::uint64_t clock_ms) {
  shrink_to(0);
  dropped_ms_ = clock_ms;
  begin_ = last_ = MessagePosition::after_entry(index);
}

void MessageBacklog::set_limit(std::size_t bytes) {
  bytes_max_ = bytes;
  shrink_to(bytes);
}

void MessageBacklog::shrink_to(std::size_t bytes) {
  for (; bytes_ > bytes; chunks_.pop_front()) {
    bytes_ -= chunks_.front().messages.capacity();
    begin_ = chunks_.front().last.next();
    dropped_ms_ = chunks_.front().last_clock_ms;
  }
}

void MessageBacklog::drop_all() {
  shrink_to(0);
  begin_ = last_.next();
}

void MessageBacklog::number_next(std::uint64_t index, bool is_event) {
  if (last_.index != index) last_ = {.index = index};
  last_ = is_event ? last_.next() : MessagePosition{index, last_.published + 1, 0};
}

void MessageBacklog::add_lost(std::uint64_t index) {
  number_next(index, false);
  drop_all();
}

void MessageBacklog::add(LoggedMessage& message, bool is_event) {
  number_next(message.position.index, is_event);
  message.position = last_;
  const std::size_t size = kHeaderBytesMax + message.channel.size() + message.text.size();
  added_bytes_ += size;
  if (size > bytes_max_) {
    drop_all();
    dropped_ms_ = message.clock_ms;
    return;
  }
  if (chunks_.empty() || chunks_.back().messages.size() + size > chunks_.back().messages.capacity()) {
    const std::size_t capacity = std::max(size, std::min(kChunkBytesMax, bytes_max_ / kChunksMin));
    shrink_to(bytes_max_ - capacity);
    chunks_.emplace_back().messages.reserve(capacity);
    bytes_ += chunks_.back().messages.capacity();
  }
  Chunk& chunk = chunks_.back();
  const auto put = [&chunk](const auto&... numbers) { (store::put_number(chunk.messages, numbers), ...); };
  put(last_.index, last_.published, last_.event, message.clock_ms, message.sharded ? 1U : 0U);
  store::put_bytes(chunk.messages, message.channel);
  store::put_bytes(chunk.messages, message.text);
  chunk.last = last_;
  chunk.last_clock_ms = message.clock_ms;
}

MessagePosition MessageBacklog::first_since(std::uint64_t clock_ms) const {
  const auto chunk = std::ranges::lower_bound(chunks_, clock_ms, {}, &Chunk::last_clock_ms);
  MessagePosition first = chunk == chunks_.begin() ? begin_ : std::prev(chunk)->last.next();
  read(MessagePosition(first), [&](const LoggedMessage& message) {
    if (message.clock_ms < clock_ms) first = message.position.next();
    return message.clock_ms < clock_ms;
  });
  return first.is_between_entries() ? first : MessagePosition::after_entry(first.index);
}

void MessageBacklog::read(const MessagePosition& from, const std::function<bool(const LoggedMessage&)>& take) const {
  for (auto chunk = std::ranges::lower_bound(chunks_, from, {}, &Chunk::last); chunk != chunks_.end(); ++chunk) {
    for (store::Decoder rest(chunk->messages); rest.more();) {
      const LoggedMessage message{
          {rest.number(), rest.number(), rest.number()}, rest.number(), rest.flag(), rest.bytes(), rest.bytes()};
      if (message.position >= from && !take(message)) return;
    }
  }
}

}  // namespace redraft::replica
