#include "server/store/session_table.h"

#include <algorithm>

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
    const std::size_t bytes = (std::min(oldest.number, confirmed) - oldest.first + 1) * oldest.text.size();
    session.bytes -= bytes;
    reply_bytes_ -= bytes;
    if (oldest.number <= confirmed) {
      session.replies.pop_front();
    } else {
      oldest.first = confirmed + 1;
    }
  }
}

void SessionTable::append(Session& session, std::uint64_t number, std::string_view reply) {
  session.replies.push_back({number, number, std::string(reply)});
}

void SessionTable::complete(const Request& request, std::string_view reply) {
  const auto found = sessions_.find(request.session);
  if (found == sessions_.end()) return;
  Session& session = found->second;
  const auto awaited = std::ranges::lower_bound(session.replies, request.number, {}, &Reply::number);
  if (awaited == session.replies.end() || awaited->number != request.number || !awaited->text.empty()) return;
  awaited->text = reply.empty() ? kReplyLost : reply;
  session.bytes += awaited->text.size();
  reply_bytes_ += awaited->text.size();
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
  reply_bytes_ -= session->second.bytes;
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
  for (const auto& [key, session] : sessions_) close(key, now_ms);
}

void SessionTable::expire(std::uint64_t now_ms) {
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
  to.number(forgotten_.term).number(forgotten_.connection).number(expired_.size());
  for (const Key& key : expired_) to.number(key.term).number(key.connection);
  to.number(blocked_.size());
  for (const auto& [connection, one] : blocked_)
    to.number(connection).number(one.term).number(one.number).flag(one.resp3);
  for (const auto& [key, session] : sessions_) {
    to.number(key.term).number(key.connection).number(session.last).number(session.token);
    // Each reply is written by itself, because their grouping depends on texts that may differ between nodes.
    std::uint64_t count = 0;
    for (const Reply& reply : session.replies) count += reply.number - reply.first + 1;
    to.number(session.commit_token).number(session.closed_ms).number(count);
    for (const Reply& reply : session.replies) {
      const std::string_view text = with_replies ? std::string_view(reply.text) : "";
      for (std::uint64_t i = 0; i <= reply.number - reply.first; ++i) to.number(reply.first + i).bytes(text);
    }
  }
  return to.take();
}

bool SessionTable::decode(std::string_view bytes) {
  Decoder from(bytes);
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
    for (std::uint64_t left = from.number(); left > 0 && from.ok(); --left) {
      const std::uint64_t number = from.number();
      add(session, number, from.bytes());
    }
    session.last = last;
    if (session.closed_ms != 0) closed_.emplace(session.closed_ms, key);
  }
  return from.done();
}

}  // namespace redraft::store
