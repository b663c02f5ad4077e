#include "server/store/idempotency_table.h"

#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <cstdio>

#include "base/little_endian.h"
#include "server/store/codec.h"
#include "server/store/part.h"

namespace redraft::store {
namespace {

constexpr std::string_view kWaits = "~once-waits";
constexpr std::size_t kIdSize = sizeof(std::uint64_t);

// The number is zero-padded so that the names sort in numeric order.
std::string name_of(std::uint64_t second) {
  char name[32];
  const int size = std::snprintf(name, sizeof name, "~once-%014llu", static_cast<unsigned long long>(second));
  return {name, static_cast<std::size_t>(size)};
}

std::optional<std::uint64_t> read_digits(std::string_view text) {
  constexpr std::size_t kDigitsMax = 16;
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool whole = error == std::errc() && end == text.data() + text.size() && text.size() <= kDigitsMax;
  return whole ? std::optional(number) : std::nullopt;
}

void put_waiter(std::string& to, const WaiterId& waiter) {
  for (const std::uint64_t number : {waiter.node, waiter.connection, waiter.number}) put_number(to, number);
}

bool take_waiter(std::string_view& from, WaiterId& waiter) {
  return take_number(from, waiter.node) && take_number(from, waiter.connection) && take_number(from, waiter.number);
}

}  // namespace

std::optional<IdempotencyTable::Id> IdempotencyTable::read(std::string_view text) {
  const std::size_t dash = text.find('-');
  if (dash == std::string_view::npos || dash + 1 == text.size()) return std::nullopt;
  const std::optional<std::uint64_t> made_ms = read_digits(text.substr(0, dash));
  if (!made_ms) return std::nullopt;
  return Id{*made_ms, XXH3_64bits(text.data(), text.size())};
}

// A stored reply consists of the log index, then 0 if the reply is not kept or else its size combined with one bit for
// the protocol version, then the reply's bytes.
IdempotencyTable::Use IdempotencyTable::look_up(const Id& id, std::uint64_t now_ms, Answer& answer,
                                                Policy policy) const {
  if (const auto second = seconds_.find(id.made_ms / 1000); second != seconds_.end()) {
    const Second& made = second->second;
    if (const auto place = made.places.find(id.hash); place != made.places.end()) {
      if (place->second < made.dropped) return Use::kAnswered;
      std::string_view rest = std::string_view(made.replies).substr(place->second - made.dropped);
      std::uint64_t size = 0;
      if (!take_number(rest, answer.index) || !take_number(rest, size) || size == 0) return Use::kAnswered;
      answer.resp3 = (size & 1) != 0;
      answer.reply = rest.substr(0, size / 2 - 1);
      return Use::kAnswered;
    }
  }
  if (id.made_ms < forgotten_ms_ || id.made_ms + kKept_ms < now_ms) return Use::kForgotten;
  if (id.made_ms > now_ms + kAhead_ms) return Use::kTooNew;
  // Ids with a time in the future cannot be dropped early, so a new one is refused once kIdsMax of them are stored.
  const bool limited = policy == Policy::kSeparateLimits && id.made_ms / 1000 >= first_future_second(now_ms);
  return limited && future_usage(now_ms).ids >= kIdsMax ? Use::kTooNew : Use::kNever;
}

std::uint64_t IdempotencyTable::first_future_second(std::uint64_t now_ms) {
  return (now_ms + kCurrent_ms) / 1000 + 1;
}

IdempotencyTable::Usage IdempotencyTable::future_usage(std::uint64_t now_ms) const {
  Usage usage;
  for (auto second = seconds_.lower_bound(first_future_second(now_ms)); second != seconds_.end(); ++second) {
    usage.ids += second->second.count();
    usage.reply_bytes += second->second.replies.size();
  }
  return usage;
}

// Does one lookup for each stored second. The more ids arrive per second, the fewer seconds are stored, so all searches
// together cost at most kIdsMax lookups per second.
std::optional<IdempotencyTable::Id> IdempotencyTable::find(std::uint64_t hash, std::uint64_t since_ms) const {
  for (auto second = seconds_.rbegin(); second != seconds_.rend() && second->first >= since_ms / 1000; ++second) {
    if (second->second.places.contains(hash)) return Id{second->first * 1000, hash};
  }
  return std::nullopt;
}

void IdempotencyTable::add(const Id& id, std::uint64_t index, bool resp3, std::optional<std::string_view> reply) {
  Second& made = seconds_[id.made_ms / 1000];
  if (!made.places.emplace(id.hash, made.dropped + made.replies.size()).second) return;
  append_little(made.ids, id.hash);
  ++count_;
  const std::size_t before = made.replies.size();
  put_number(made.replies, index);
  if (!reply || reply->size() > kReplyMax) {
    put_number(made.replies, 0);
  } else {
    put_number(made.replies, 2 * (reply->size() + 1) + (resp3 ? 1 : 0));
    made.replies += *reply;
  }
  reply_bytes_ += made.replies.size() - before;
  if (reply_bytes_ > kRepliesMax) drop_replies(0);
}

std::string IdempotencyTable::export_ids(ExportCursor& cursor, std::size_t bytes_max, bool& complete) const {
  std::erase_if(cursor, [this](const auto& second) { return !seconds_.contains(second.first); });
  Encoder to;
  to.number(forgotten_ms_);
  complete = true;
  for (const auto& [second, made] : seconds_) {
    for (std::size_t& next = cursor[second]; next < made.count(); ++next) {
      complete = to.size() < bytes_max;
      if (!complete) return to.take();
      const Id id{second * 1000, load_little<std::uint64_t>(made.ids.data() + next * kIdSize)};
      Answer answer;
      static_cast<void>(look_up(id, 0, answer));
      to.number(id.made_ms).number(id.hash).number(answer.index).flag(answer.resp3).bytes(answer.reply.value_or(""));
    }
  }
  return to.take();
}

bool IdempotencyTable::import_ids(std::string_view bytes) {
  Decoder from(bytes);
  forgotten_ms_ = std::max(forgotten_ms_, from.number());
  while (from.more()) {
    const Id id{from.number(), from.number()};
    const std::uint64_t index = from.number();
    const bool resp3 = from.flag();
    const std::string_view reply = from.bytes();  // an empty reply counts as not kept
    if (from.ok()) add(id, index, resp3, reply);
  }
  return from.done();
}

void IdempotencyTable::drop_replies(std::uint64_t first_second) {
  const auto oldest = std::find_if(seconds_.lower_bound(first_second), seconds_.end(),
                                   [](const auto& one) { return !one.second.replies.empty(); });
  if (oldest == seconds_.end()) return;
  Second& made = oldest->second;
  reply_bytes_ -= made.replies.size();
  made.dropped += made.replies.size();
  made.without_reply = made.count();
  made.replies = {};
}

void IdempotencyTable::forget(std::uint64_t now_ms, Policy policy) {
  const bool separate = policy == Policy::kSeparateLimits;
  while (!seconds_.empty()) {
    const std::uint64_t end_ms = (seconds_.begin()->first + 1) * 1000;
    bool too_many = count_ > kIdsMax;
    if (too_many && separate) too_many = end_ms + kCurrent_ms < now_ms && count_ - future_usage(now_ms).ids > kIdsMax;
    if (!too_many && end_ms + kKept_ms >= now_ms) break;
    forget_oldest();
  }
  constexpr std::size_t kFutureRepliesMax = kRepliesMax / 2;
  while (separate && reply_bytes_ > kFutureRepliesMax && future_usage(now_ms).reply_bytes > kFutureRepliesMax) {
    drop_replies(first_future_second(now_ms));
  }
}

void IdempotencyTable::forget_oldest() {
  const auto oldest = seconds_.begin();
  forgotten_ms_ = std::max(forgotten_ms_, (oldest->first + 1) * 1000);
  count_ -= oldest->second.count();
  reply_bytes_ -= oldest->second.replies.size();
  seconds_.erase(oldest);
}

// ---- Blocked commands

void IdempotencyTable::wait(const WaiterId& waiter, const Asked& asked) {
  waiting_[waiter] = asked;
  waiters_[asked.id] = waiter;
}

std::optional<IdempotencyTable::Asked> IdempotencyTable::end_wait(const WaiterId& waiter) {
  const auto found = waiting_.find(waiter);
  if (found == waiting_.end()) return std::nullopt;
  const Asked asked = found->second;
  waiting_.erase(found);
  waiters_.erase(asked.id);
  return asked;
}

std::optional<WaiterId> IdempotencyTable::waiter_of(const Id& id) const {
  const auto found = waiters_.find(id);
  return found == waiters_.end() ? std::nullopt : std::optional(found->second);
}

void IdempotencyTable::end_all_waits() {
  waiting_.clear();
  waiters_.clear();
}

// ---- Serialization as settings: forgotten_ms_, one setting per second, and the blocked commands

std::size_t IdempotencyTable::setting_count() const {
  return (forgotten_ms_ == 0 ? 0 : 1) + seconds_.size() + (waiting_.empty() ? 0 : 1);
}

void IdempotencyTable::append_settings(std::string& to, bool with_replies) const {
  if (forgotten_ms_ != 0) {
    put_bytes(to, kPrefix);
    put_bytes(to, std::to_string(forgotten_ms_));
  }
  for (const auto& [second, made] : seconds_) {
    put_bytes(to, name_of(second));
    std::string start;
    put_number(start, with_replies ? made.without_reply : 0);
    put_number(start, made.ids.size());
    put_number(to, start.size() + made.ids.size() + (with_replies ? made.replies.size() : 0));
    to += start;
    to += made.ids;
    if (with_replies) to += made.replies;
  }
  if (waiting_.empty()) return;
  std::string waits;
  for (const auto& [waiter, asked] : waiting_) {
    put_waiter(waits, waiter);
    put_number(waits, asked.id.made_ms);
    put_number(waits, asked.id.hash);
    put_number(waits, asked.resp3 ? 1 : 0);
  }
  put_bytes(to, kWaits);
  put_bytes(to, waits);
}

bool IdempotencyTable::restore_setting(std::string_view name, std::string_view value) {
  if (name == kWaits) return restore_waits(value);
  const std::optional<std::uint64_t> number = read_digits(name == kPrefix ? value : name.substr(kPrefix.size() + 1));
  if (!number) return false;
  if (name != kPrefix) return restore_second(*number, value);
  forgotten_ms_ = *number;
  return true;
}

bool IdempotencyTable::restore_second(std::uint64_t second, std::string_view value) {
  Second& made = seconds_[second];
  std::uint64_t without_reply = 0;
  std::string_view ids;
  if (!take_number(value, without_reply) || !take_bytes(value, ids) || ids.size() % kIdSize != 0) return false;
  made.ids = ids;
  made.replies = value;
  made.without_reply = without_reply;
  // Ids without a reply get offset 0. Any nonzero `dropped` makes that offset lie before the replies that are kept.
  made.dropped = without_reply == 0 ? 0 : 1;
  for (std::size_t i = 0; i < made.count(); ++i) {
    const auto id = load_little<std::uint64_t>(ids.data() + i * kIdSize);
    if (i < without_reply) {
      made.places.emplace(id, 0);
      continue;
    }
    made.places.emplace(id, made.dropped + made.replies.size() - value.size());
    std::uint64_t index = 0;
    std::uint64_t size = 0;
    if (!take_number(value, index) || !take_number(value, size)) return false;
    const std::uint64_t bytes = size == 0 ? 0 : size / 2 - 1;
    if (size == 1 || bytes > value.size()) return false;
    value.remove_prefix(bytes);
  }
  count_ += made.count();
  reply_bytes_ += made.replies.size();
  return value.empty() && made.places.size() == made.count();
}

bool IdempotencyTable::restore_waits(std::string_view value) {
  while (!value.empty()) {
    WaiterId waiter;
    Asked asked;
    std::uint64_t resp3 = 0;
    if (!take_waiter(value, waiter) || !take_number(value, asked.id.made_ms) || !take_number(value, asked.id.hash) ||
        !take_number(value, resp3)) {
      return false;
    }
    asked.resp3 = resp3 != 0;
    wait(waiter, asked);
  }
  return true;
}

}  // namespace redraft::store
