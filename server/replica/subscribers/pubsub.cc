#include "server/replica/subscribers/pubsub.h"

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

std::uint64_t PubSub::publish(std::string_view channel, std::string_view message, bool sharded) {
  return deliver(channel, message, sharded, std::nullopt);
}

void PubSub::publish_by_transport(std::string_view channel, std::string_view message, bool tls) {
  deliver(channel, message, false, tls);
}

std::uint64_t PubSub::deliver(std::string_view channel, std::string_view message, bool sharded,
                              std::optional<bool> tls) {
  std::uint64_t receivers = 0;
  const Listeners& exact = sharded ? shard_channels_ : channels_;
  if (const auto found = exact.find(channel); found != exact.end()) {
    receivers += send_all(found->second, sharded ? "smessage" : "message", {}, channel, message, tls);
  }
  if (sharded) return receivers;
  for (const auto& [pattern, sessions] : patterns_) {
    if (!commands::glob_matches(pattern, channel, pushes_.steps())) continue;
    receivers += send_all(sessions, "pmessage", pattern, channel, message, tls);
  }
  return receivers;
}

// Encoded once for each protocol, and sent to all of it in a row: then it waits only once.
std::uint64_t PubSub::send_all(const std::map<std::uint64_t, Session*>& sessions, std::string_view word,
                               std::string_view pattern, std::string_view channel, std::string_view message,
                               std::optional<bool> tls) {
  for (const auto protocol : {resp::Writer::Protocol::kResp2, resp::Writer::Protocol::kResp3}) {
    std::string bytes;
    for (const auto& [id, session] : sessions) {
      if (session->writer().protocol() != protocol || (tls && session->client_uses_tls() != *tls)) continue;
      if (bytes.empty()) {
        resp::Writer writer(bytes, protocol);
        const bool by_pattern = word == "pmessage";
        writer.push(by_pattern ? 4 : 3);
        writer.bulk(word);
        if (by_pattern) writer.bulk(pattern);
        writer.bulk(channel);
        writer.bulk(message);
      }
      pushes_.send(*session, bytes);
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
