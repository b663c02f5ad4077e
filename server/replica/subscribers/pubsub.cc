#include "server/replica/subscribers/pubsub.h"

#include "base/prefetch.h"
#include "server/commands/glob.h"

namespace redraft::replica {

namespace {

Subscriptions::Names& names_in(Subscriptions& subscriptions, PubSub::Kind kind) {
  switch (kind) {
    case PubSub::Kind::kChannel:
      return subscriptions.channels;
    case PubSub::Kind::kPattern:
      return subscriptions.patterns;
    case PubSub::Kind::kShardChannel:
      break;
  }
  return subscriptions.shard_channels;
}

void prefetch_subscriber(const Session& session) {
  prefetch(&session.proxy);
  prefetch(&session.writer());
  prefetch(&session.output());
  prefetch(&session.closing);
  prefetch(&session.evicted);
}

std::string count_key(PubSub::Kind kind, std::string_view name) {
  if (kind == PubSub::Kind::kPattern) return store::kPatternPrefix + std::string(name);
  return (kind == PubSub::Kind::kChannel ? store::kChannelPrefix : store::kShardChannelPrefix) + std::string(name);
}

}  // namespace

PubSub::Listeners& PubSub::listeners(Kind kind) {
  return kind == Kind::kChannel ? channels_ : kind == Kind::kPattern ? patterns_ : shard_channels_;
}

const PubSub::Listeners& PubSub::listeners(Kind kind) const {
  return kind == Kind::kChannel ? channels_ : kind == Kind::kPattern ? patterns_ : shard_channels_;
}

bool PubSub::subscribe(Session& session, Kind kind, std::string_view name) {
  if (session.subscriptions == nullptr) session.subscriptions = std::make_unique<Subscriptions>();
  if (!names_in(*session.subscriptions, kind).emplace(name).second) return false;
  auto& sessions = listeners(kind)[std::string(name)];
  sessions.emplace(session.id(), &session);
  history_.set(count_key(kind, name), sessions.size());
  memory_ += memory_of(name);
  session.budget.name_bytes += memory_of(name);
  return true;
}

bool PubSub::unsubscribe(Session& session, Kind kind, std::string_view name) {
  if (session.subscriptions == nullptr) return false;
  Subscriptions::Names& names = names_in(*session.subscriptions, kind);
  const auto known = names.find(name);
  if (known == names.end()) return false;
  Listeners& all = listeners(kind);
  const auto found = all.find(name);
  found->second.erase(session.id());
  history_.set(count_key(kind, name), found->second.size());
  if (found->second.empty()) all.erase(found);
  memory_ -= memory_of(name);
  session.budget.name_bytes -= memory_of(name);
  names.erase(known);  // `name` may be a view of it
  if (session.subscriptions->empty()) session.subscriptions.reset();
  return true;
}

bool PubSub::forget_some(Session& session) {
  std::size_t left = 256;
  for (const Kind kind : {Kind::kChannel, Kind::kPattern, Kind::kShardChannel}) {
    while (!names_of(session, kind).empty()) {
      const std::string name = *names_of(session, kind).begin();
      unsubscribe(session, kind, name);
      if (--left == 0) return true;
    }
  }
  return false;
}

const Subscriptions::Names& PubSub::names_of(const Session& session, Kind kind) {
  static const Subscriptions::Names kNone;
  return session.subscriptions == nullptr ? kNone : names_in(*session.subscriptions, kind);
}

void PubSub::end_shard_channels(const std::function<bool(std::string_view)>& has_moved) {
  std::vector<std::pair<std::string, Session*>> ended;
  for (const auto& [name, sessions] : shard_channels_) {
    pushes_.steps().step();
    if (!has_moved(name)) continue;
    for (const auto& [id, session] : sessions) {
      if (!session->proxy.active) ended.emplace_back(name, session);  // a proxy's channels do not move with slots
    }
  }
  for (const auto& [name, session] : ended) {
    unsubscribe(*session, Kind::kShardChannel, name);
    std::string bytes;
    resp::Writer push(bytes, session->writer().protocol());
    push.push(3);
    push.bulk("sunsubscribe");
    push.bulk(name);
    push.integer(static_cast<std::int64_t>(names_of(*session, Kind::kShardChannel).size()));
    pushes_.send(*session, bytes);
  }
}

std::uint64_t PubSub::publish(std::string_view channel, std::string_view message, bool sharded, Audience audience) {
  return publish({.sharded = sharded, .channel = channel, .text = message}, audience);
}

std::uint64_t PubSub::publish(const LoggedMessage& message, Audience audience) {
  return deliver({message, audience});
}

void PubSub::replay(const LoggedMessage& message) {
  deliver({message, Audience::kWithCursor, MessageCursor::State::kReplaying});
}

void PubSub::publish_by_transport(std::string_view channel, std::string_view message, bool tls) {
  deliver({.message = {.channel = channel, .text = message}, .tls = tls});
}

std::uint64_t PubSub::deliver(const Delivery& delivery) {
  const LoggedMessage& message = delivery.message;
  std::uint64_t receivers = 0;
  const Listeners& exact = message.sharded ? shard_channels_ : channels_;
  if (const auto found = exact.find(message.channel); found != exact.end()) {
    receivers += send_all(found->second, message.sharded ? "smessage" : "message", {}, delivery);
  }
  if (message.sharded) return receivers;
  for (const auto& [pattern, sessions] : patterns_) {
    if (!commands::glob_matches(pattern, message.channel, pushes_.steps())) continue;
    receivers += send_all(sessions, "pmessage", pattern, delivery);
  }
  return receivers;
}

bool PubSub::accepts(Session& session, MessageCursor* cursor, const Delivery& delivery) {
  if (delivery.audience == (cursor != nullptr ? Audience::kWithoutCursor : Audience::kWithCursor)) return false;
  if (delivery.tls && session.client_uses_tls() != *delivery.tls) return false;
  const MessagePosition& position = delivery.message.position;
  if (cursor == nullptr || position.index == 0) return true;
  if (cursor->state != delivery.cursors || (cursor->pause_at && position >= *cursor->pause_at)) return false;
  if (cursor->state == MessageCursor::State::kReplaying && session.unsent() > kReplayUnsentMax) {
    cursor->advance_to(position);
    cursor->state = MessageCursor::State::kBehind;
    return false;
  }
  return cursor->takes(position);
}

// Encoded once for each protocol, and sent to all of it in a row: then it waits only once.
std::uint64_t PubSub::send_all(const std::map<std::uint64_t, Session*>& sessions, std::string_view word,
                               std::string_view pattern, const Delivery& delivery) {
  const LoggedMessage& message = delivery.message;
  std::size_t left = sessions.size();
  for (const auto protocol : {resp::Writer::Protocol::kResp2, resp::Writer::Protocol::kResp3}) {
    std::string bytes;
    std::size_t position_size = 0;
    for (auto next = sessions.begin(); left > 0 && next != sessions.end();) {
      Session* const session = (next++)->second;
      if (next != sessions.end()) prefetch_subscriber(*next->second);
      if (session->writer().protocol() != protocol) continue;
      --left;
      MessageCursor* const cursor = session->proxy.cursor();
      if (!accepts(*session, cursor, delivery)) continue;
      if (bytes.empty()) {
        if (message.position.index != 0) bytes = redraft::protocol::encode_position(message.position);
        position_size = bytes.size();
        resp::Writer writer(bytes, protocol);
        const bool by_pattern = word == "pmessage";
        writer.push(by_pattern ? 4 : 3);
        writer.bulk(word);
        if (by_pattern) writer.bulk(pattern);
        writer.bulk(message.channel);
        writer.bulk(message.text);
      }
      pushes_.send(*session, std::string_view(bytes).substr(cursor != nullptr ? 0 : position_size));
    }
  }
  return sessions.size();
}

std::vector<std::string_view> PubSub::names(Kind kind) const {
  std::vector<std::string_view> all;
  for (const auto& [name, sessions] : listeners(kind)) all.emplace_back(name);
  return all;
}

std::uint64_t PubSub::receivers(std::string_view channel, bool sharded) {
  if (sharded) return subscribers(Kind::kShardChannel, channel);
  std::uint64_t count = subscribers(Kind::kChannel, channel);
  for (const auto& [pattern, sessions] : patterns_) {
    if (commands::glob_matches(pattern, channel, pushes_.steps())) count += sessions.size();
  }
  return count;
}

std::uint64_t PubSub::subscribers(Kind kind, std::string_view name) const {
  const Listeners& all = listeners(kind);
  const auto found = all.find(name);
  return found == all.end() ? 0 : found->second.size();
}

}  // namespace redraft::replica
