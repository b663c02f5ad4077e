#include "server/replica/subscribers/tracking.h"

#include <algorithm>
#include <utility>

namespace redraft::replica {

namespace {

constexpr std::string_view kChannel = "__redis__:invalidate";
constexpr std::size_t kBytesPerKey = 128;
constexpr std::size_t kBytesPerItem = 48;

// What a session's tracking means for the one that gets its invalidations.
void write_invalidation(resp::Writer& writer, bool as_message, std::span<const std::string_view> keys) {
  if (as_message) {
    writer.array(3);
    writer.bulk("message");
    writer.bulk(kChannel);
  } else {
    writer.push(2);
    writer.bulk("invalidate");
  }
  if (keys.empty()) {
    writer.null();
    return;
  }
  writer.array(keys.size());
  for (const std::string_view key : keys) writer.bulk(key);
}

}  // namespace

void Tracking::enable(Session& session, TrackingState options) {
  if (session.tracking == nullptr) {
    session.tracking = std::make_unique<TrackingState>();
    if (++trackers_ == 1) any_changed_();
  }
  TrackingState& state = *session.tracking;
  std::vector<std::string_view> added = std::exchange(options.prefixes, std::move(state.prefixes));
  state = std::move(options);
  if (state.broadcast && added.empty() && state.prefixes.empty()) added.emplace_back();
  state.prefixes.reserve(state.prefixes.size() + added.size());
  for (const std::string_view prefix : added) {
    const auto [found, is_new] = prefixes_.try_emplace(std::string(prefix));
    if (is_new) ++prefix_lengths_[prefix.size()];
    std::vector<std::uint64_t>& sessions = found->second.sessions;
    const auto at = std::ranges::lower_bound(sessions, session.id());
    if (at != sessions.end() && *at == session.id()) continue;
    sessions.insert(at, session.id());
    state.prefixes.emplace_back(found->first);
    session.budget.name_bytes += prefix.size();
  }
  std::ranges::sort(state.prefixes);
}

void Tracking::drop_prefixes(Session& session) {
  for (const std::string_view prefix : std::exchange(session.tracking->prefixes, {})) {
    session.budget.name_bytes -= prefix.size();
    const auto found = prefixes_.find(prefix);
    std::vector<std::uint64_t>& sessions = found->second.sessions;
    sessions.erase(std::ranges::lower_bound(sessions, session.id()));
    if (!sessions.empty()) continue;
    due_.erase(found->first);
    if (--prefix_lengths_[prefix.size()] == 0) prefix_lengths_.erase(prefix.size());
    prefixes_.erase(found);
  }
}

// The keys it was told stay in the table; a session that is not found or does not track is passed over.
void Tracking::disable(Session& session) {
  if (session.tracking == nullptr) return;
  drop_prefixes(session);
  session.tracking.reset();
  if (--trackers_ > 0) return;
  keys_.clear();
  items_ = key_bytes_ = 0;
  any_changed_();
}

void Tracking::remember(Session& session, std::string_view key) {
  auto found = keys_.find(key);
  if (found == keys_.end()) {
    found = keys_.emplace(key, std::set<std::uint64_t>()).first;
    key_bytes_ += kBytesPerKey + key.size();
  }
  if (found->second.insert(session.id()).second) ++items_;
}

// Round and round through the names, so that no key stays for ever.
void Tracking::limit_keys(std::uint64_t keys_max, std::uint64_t bytes_max) {
  while ((keys_max != 0 && keys_.size() > keys_max) || key_bytes_ + items_ * kBytesPerItem > bytes_max) {
    auto next = keys_.upper_bound(evict_after_);
    if (next == keys_.end()) next = keys_.begin();
    evict_after_ = next->first;
    invalidate_readers(evict_after_, 0);
    pushes_.steps().step();
  }
}

void Tracking::changed(std::string_view key, std::uint64_t by) {
  for (const auto& [length, count] : prefix_lengths_) {
    if (length > key.size()) break;
    const auto prefix = prefixes_.find(key.substr(0, length));
    if (prefix == prefixes_.end()) continue;
    if (prefix->second.changed.empty()) due_.insert(prefix->first);
    prefix->second.changed.insert_or_assign(std::string(key), by);
  }
  invalidate_readers(key, by);
}

// Forgets the key, and sends its invalidation to the sessions that have read it.
void Tracking::invalidate_readers(std::string_view key, std::uint64_t by) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  const std::set<std::uint64_t> told = std::move(found->second);
  const std::string name = found->first;
  keys_.erase(found);
  items_ -= told.size();
  key_bytes_ -= kBytesPerKey + name.size();
  const std::string_view one = name;
  for (const std::uint64_t id : told) {
    Session* session = sessions_.find(id);
    if (session == nullptr || session->tracking == nullptr || session->tracking->broadcast) continue;
    if (session->tracking->no_loop && id == by) continue;
    invalidate(*session, std::span(&one, 1));
  }
}

// No keys: all of them.
void Tracking::invalidate(Session& session, std::span<const std::string_view> keys) {
  TrackingState& state = *session.tracking;
  Session* receiver = &session;
  std::string bytes;
  resp::Writer writer(bytes, session.writer().protocol());
  if (state.redirect != 0) {
    receiver = sessions_.find_client(state.redirect);
    if (receiver == nullptr) {
      state.broken_redirect = true;
      if (!session.writer().resp3()) return;
      writer.push(2);
      writer.bulk("tracking-redir-broken");
      writer.integer(static_cast<std::int64_t>(state.redirect));
      pushes_.send(session, bytes);
      return;
    }
    writer.set_protocol(receiver->writer().protocol());
  }
  // RESP2 has no pushes: only a subscriber can be told, and only on behalf of another client.
  if (!writer.resp3() && (state.redirect == 0 || !receiver->subscribed())) return;
  write_invalidation(writer, !writer.resp3(), keys);
  pushes_.send(*receiver, bytes);
}

void Tracking::forget_everything() {
  keys_.clear();
  items_ = key_bytes_ = 0;
  for (const std::string& prefix : std::exchange(due_, {})) prefixes_.at(prefix).changed.clear();
  sessions_.for_each([this](Session& session) {
    if (session.tracking != nullptr) invalidate(session, {});
  });
}

void Tracking::broadcast() {
  for (const std::string& prefix : std::exchange(due_, {})) {
    Prefix& waiting = prefixes_.at(prefix);
    const auto changed = std::exchange(waiting.changed, {});
    for (const std::uint64_t id : waiting.sessions) {
      Session* session = sessions_.find(id);
      if (session == nullptr || session->tracking == nullptr) continue;
      std::vector<std::string_view> keys;
      for (const auto& [key, by] : changed) {
        pushes_.steps().step();
        if (!session->tracking->no_loop || by != id) keys.emplace_back(key);
      }
      if (!keys.empty()) invalidate(*session, keys);
    }
  }
}

}  // namespace redraft::replica
