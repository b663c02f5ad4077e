#include "server/store/session_table.h"

#include <algorithm>

#include "base/check.h"
#include "server/store/codec.h"

namespace redraft::store {

const SessionTable::Session* SessionTable::find(const Key& key) const {
  const auto found = sessions_.find(key);
  return found == sessions_.end() ? nullptr : &found->second;
}

SessionTable::Session* SessionTable::look_up(const Key& key, std::uint64_t confirmed) {
  auto found = sessions_.find(key);
  if (found == sessions_.end() && expired_.contains(key)) return nullptr;
  if (found == sessions_.end()) found = sessions_.try_emplace(key).first;
  recent_ = &*found;
  if (found->second.closed_ms != 0) return nullptr;
  confirm(found->second, confirmed);
  return &found->second;
}

void SessionTable::confirm(Session& session, std::uint64_t confirmed) {
  while (!session.replies.empty() && session.replies.front().first <= confirmed) {
    Reply& oldest = session.replies.front();
    const std::uint64_t count = std::min(oldest.number, confirmed) - oldest.first + 1;
    set_totals(session, session.bytes - count * oldest.text.size(), session.charge - count * oldest.charge);
    if (oldest.number <= confirmed) {
      session.replies.pop_front();
    } else {
      oldest.first = confirmed + 1;
    }
  }
}

inline std::string_view SessionTable::text_to_keep(const Session& session, std::string_view reply) const {
  const bool fits =
      (reply_bytes_ < kBytesMax && reply.size() <= kReplyMax) || session.bytes + reply.size() <= kAllowance;
  return fits || reply.size() <= kReplyLost.size() ? reply : kReplyLost;
}

inline void SessionTable::set_totals(Session& session, std::size_t bytes, std::size_t charge) {
  reply_bytes_ += bytes - std::exchange(session.bytes, bytes);
  charge_ += std::max(charge, kAllowance) - std::max(std::exchange(session.charge, charge), kAllowance);
  if (charge_ < kBudget) exhausted_ms_ = 0;
}

void SessionTable::store(Session& session, std::uint64_t number, std::string_view reply, std::size_t charge) {
  const std::string_view text = text_to_keep(session, reply);
  Reply* const newest = session.replies.empty() ? nullptr : &session.replies.back();
  if (newest != nullptr && newest->number + 1 == number && newest->charge == charge && !text.empty() &&
      newest->text == text) {
    newest->number = number;
  } else {
    session.replies.push_back({number, number, std::string(text), charge});
  }
  session.last = number;
  set_totals(session, session.bytes + text.size(), session.charge + charge);
}

// A proxy that returns later still learns which of its requests have run.
void SessionTable::drop_unconfirmed() {
  for (auto& [key, session] : sessions_) {
    if (session.charge <= kAllowance) continue;
    std::size_t bytes = 0;
    for (Reply& reply : session.replies) {
      if (reply.text.size() > kReplyLost.size()) std::string(kReplyLost).swap(reply.text);
      reply.charge = 0;
      bytes += reply.count() * reply.text.size();
    }
    set_totals(session, bytes, 0);
  }
  ensure(charge_ == 0, "only sessions beyond their allowance use the common budget");
}

void SessionTable::complete(const Request& request, std::string_view reply) {
  const auto found = sessions_.find(request.session);
  if (found == sessions_.end()) return;
  Session& session = found->second;
  const auto awaited = std::ranges::lower_bound(session.replies, request.number, {}, &Reply::number);
  if (awaited == session.replies.end() || awaited->number != request.number || !awaited->text.empty()) return;
  awaited->text = reply.empty() ? kReplyLost : text_to_keep(session, reply);
  set_totals(session, session.bytes + awaited->text.size(), session.charge);
}

// ---- Blocking commands

void SessionTable::block(const Request& request, bool resp3) {
  blocked_[request.session.connection] = {request.session.term, request.number, resp3};
}

std::optional<SessionTable::Blocked> SessionTable::blocked(std::uint64_t connection) const {
  const auto found = blocked_.find(connection);
  return found == blocked_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<SessionTable::Blocked> SessionTable::unblock(const WaiterId& waiter) {
  const std::optional<Blocked> found = blocked(waiter.connection);
  if (!found || found->number != waiter.number) return std::nullopt;
  blocked_.erase(waiter.connection);
  return found;
}

// ---- The end of a session

void SessionTable::close(const Key& key, std::uint64_t now_ms) {
  if (expired_.contains(key)) return;
  Session& session = sessions_[key];
  if (session.closed_ms != 0) return;
  session.closed_ms = std::max<std::uint64_t>(now_ms, 1);
  closed_.emplace(session.closed_ms, key);
}

void SessionTable::end(const Key& key) {
  if (const auto found = sessions_.find(key); found != sessions_.end()) erase(found);
}

void SessionTable::erase(Sessions::iterator session) {
  const Key key = session->first;
  if (const std::optional<Blocked> waiting = blocked(key.connection); waiting && waiting->term == key.term) {
    blocked_.erase(key.connection);
  }
  closed_.erase({session->second.closed_ms, key});
  set_totals(session->second, 0, 0);
  recent_ = nullptr;
  sessions_.erase(session);
}

// A cluster that was restored from a backup may count its terms from a lower number.
void SessionTable::begin_term(std::uint64_t term, std::uint64_t now_ms) {
  const Key first{term, 0};
  while (!sessions_.empty() && sessions_.rbegin()->first >= first) erase(std::prev(sessions_.end()));
  expired_.erase(expired_.lower_bound(first), expired_.end());
  if (forgotten_ >= first) forgotten_ = {};
  blocked_.clear();
  exhausted_ms_ = 0;  // the proxies have yet to ask this leader for their replies
  for (const auto& [key, session] : sessions_) close(key, now_ms);
}

void SessionTable::expire(std::uint64_t now_ms) {
  if (charge_ >= kBudget && exhausted_ms_ == 0) exhausted_ms_ = now_ms;
  if (exhausted_ms_ != 0 && now_ms >= exhausted_ms_ + kExhaustedMax_ms) drop_unconfirmed();
  while (!closed_.empty() && closed_.begin()->first + kClosedKept_ms <= now_ms) {
    const Key key = closed_.begin()->second;
    end(key);
    expired_.insert(key);
    if (expired_.size() <= kExpiredMax) continue;
    forgotten_ = std::max(forgotten_, *expired_.begin());
    expired_.erase(expired_.begin());
  }
}

// ---- Snapshots

std::string SessionTable::encode(bool with_replies) const {
  Encoder to;
  if (charges_) to(exhausted_ms_);
  to.number(forgotten_.term).number(forgotten_.connection).number(expired_.size());
  for (const Key& key : expired_) to.number(key.term).number(key.connection);
  to.number(blocked_.size());
  for (const auto& [connection, one] : blocked_)
    to.number(connection).number(one.term).number(one.number).flag(one.resp3);
  for (const auto& [key, session] : sessions_) {
    to.number(key.term).number(key.connection).number(session.last).number(session.token);
    // Each reply is written by itself, because their grouping depends on texts that may differ between nodes.
    std::uint64_t count = 0;
    for (const Reply& reply : session.replies) count += reply.count();
    to.number(session.commit_token).number(session.closed_ms);
    if (charges_) to(session.deferred);
    to.number(count);
    for (const Reply& reply : session.replies) {
      const std::string_view text = with_replies ? std::string_view(reply.text) : "";
      for (std::uint64_t i = 0; i < reply.count(); ++i) {
        to.number(reply.first + i).bytes(text);
        if (charges_) to(reply.charge);
      }
    }
  }
  return to.take();
}

bool SessionTable::decode(std::string_view bytes) {
  Decoder from(bytes);
  const std::uint64_t exhausted_ms = charges_ ? from.number() : 0;
  forgotten_ = {from.number(), from.number()};
  for (std::uint64_t left = from.number(); left > 0 && from.ok(); --left)
    expired_.insert(Key{from.number(), from.number()});
  for (std::uint64_t left = from.number(); left > 0 && from.ok(); --left) {
    const std::uint64_t connection = from.number();
    blocked_[connection] = {from.number(), from.number(), from.flag()};
  }
  while (from.more()) {
    const Key key{from.number(), from.number()};
    const auto [added, is_new] = sessions_.try_emplace(key);
    if (!is_new) return false;
    Session& session = added->second;
    const std::uint64_t last = from.number();
    from(session.token, session.commit_token, session.closed_ms);
    if (charges_) from(session.deferred);
    for (std::uint64_t left = from.number(); left > 0 && from.ok(); --left) {
      const std::uint64_t number = from.number();
      const std::string_view text = from.bytes();
      store(session, number, text, charges_ ? from.number() : 0);
    }
    session.last = last;
    if (session.closed_ms != 0) closed_.emplace(session.closed_ms, key);
  }
  exhausted_ms_ = exhausted_ms;
  return from.done();
}

}  // namespace redraft::store
