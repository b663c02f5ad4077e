#include "server/replica/subscribers/sessions.h"

#include <utility>

#include "base/check.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kNumbers = std::uint64_t{1} << 32;

}  // namespace

// Returns the next session id. Log entries identify a session by the low 32 bits of its id, so an id is skipped if
// those bits are 0, which stands for the node itself, or are already used by an open session.
SessionId Sessions::take_id() {
  while (next_id_ % kNumbers == 0 || (next_id_ > kNumbers && find_numbered(static_cast<std::uint32_t>(next_id_)))) {
    ++next_id_;
  }
  return next_id_++;
}

Session& Sessions::open(ClientAddress address) {
  const std::uint64_t id = take_id();
  if (address.own_process) ++of_own_process_;
  if (address.on_link) ++on_links_;
  return *by_id_.emplace_hint(by_id_.end(), id, std::make_unique<Session>(id, std::move(address)))->second;
}

void Sessions::close(Session& session) {
  if (session.address().own_process) --of_own_process_;
  if (session.address().on_link) --on_links_;
  recent_[session.id() % recent_.size()] = {};
  if (session.proxy.link != nullptr) linked_.erase(session.proxy.link->client_id);
  by_id_.erase(session.id());
}

Session* Sessions::find_client(std::uint64_t client_id) {
  if (const auto found = linked_.find(client_id); found != linked_.end()) return found->second;
  Session* const session = find(client_id);
  return session != nullptr && session->proxy.link == nullptr ? session : nullptr;
}

void Sessions::link(Session& session, const ProxyLink& link) {
  ensure(session.proxy.link == nullptr && !linked_.contains(link.client_id), "a client id names one connection");
  session.proxy.link = std::make_unique<ProxyLink>(link);
  linked_.emplace(link.client_id, &session);
}

Session* Sessions::find_numbered(std::uint32_t number) {
  for (SessionId id = number; id < next_id_; id += kNumbers) {
    if (Session* session = find(id)) return session;
  }
  return nullptr;
}

Session* Sessions::search(SessionId id) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return nullptr;
  recent_[id % recent_.size()] = {id, found->second.get()};
  return found->second.get();
}

}  // namespace redraft::replica
