#include "server/proxy/routing/shard_connections.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "resp/reply_reader.h"
#include "server/proxy/client/reply_kinds.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {

ShardConnections::ShardConnections(ProxiedConnection& own, Sockets& sockets, const ShardDirectory& routes)
    : sockets_(sockets), routes_(routes) {
  peers_.try_emplace(kOwnShard, &own);
  spread_state(kOwnShard);
  follows_all_shards_ = true;  // the cluster had one shard so far
}

ProxiedConnection& ShardConnections::connection(ShardId shard) {
  if (const auto found = peers_.find(shard); found != peers_.end()) return *found->second.proxied;
  const ProxiedConnection& own = *peers_.at(kOwnShard).proxied;
  ProxiedConnection& added = sockets_.connect(shard);
  added.attachment().handshake().share_id(own.attachment().handshake());
  Peer& peer = peers_.try_emplace(shard, &added).first->second;
  sync(shard, peer, state(kOwnShard));
  if (follows_all_shards_ && subscriber_ && state(*subscriber_).needs_events_of_all_shards() &&
      !added.attachment().open()) {
    peer.routed.assume_state_since(peers_.at(*subscriber_).proxied->state().subscribed_ms());
    forget_syncs(peer);
  }
  return added;
}

void ShardConnections::send(ShardId shard, RequestGroup& group, std::string_view requests, std::size_t count) {
  ensure(count > 0, "requests that are awaited have a reply");
  Peer& peer = peers_.at(shard);
  peer.awaited.push_back({.group = &group, .replies = count});
  peer.proxied->from_client(requests);
}

void ShardConnections::resume(ShardId shard) {
  const auto found = peers_.find(shard);
  if (found == peers_.end() || found->second.proxied->client().half_closed()) return;
  found->second.awaited.push_back({.replies = 1});
  found->second.proxied->from_client(protocol::encode(protocol::Resume{}));
}

void ShardConnections::misroute_moved() {
  for (auto& [shard, peer] : peers_) {
    if (!peer.proxied->attachment().searching() || peer.proxied->outcomes().is_awaited() || syncing()) continue;
    const auto first = std::ranges::find_if(peer.awaited, &Awaited::is_for_client);
    if (first == peer.awaited.end() || first->group->target != RequestGroup::Target::kSlot) continue;
    // A write that is resent under its CLIENT ONCE id may have run at this shard.
    if (first->group->doubts != peer.proxied->outcomes().id_resends().doubts()) continue;
    const ShardId owner = routes_.owner_of(first->group->slot);
    if (owner != shard && routes_.version() != first->group->routes_version) {
      peer.routed.misroute_waiting({first->group->slot, owner});
    }
  }
}

void ShardConnections::allow_parts_for(const RequestGroup* group) {
  for (auto& [shard, peer] : peers_) {
    const bool is_next = group != nullptr && !peer.awaited.empty() && peer.awaited.front().group == group;
    peer.routed.replies().allow_parts(is_next && group->replies_to_skip == 0 && peer.awaited.front().replies == 1);
  }
}

void ShardConnections::collect(Listener& listener) {
  awaits_forwarding_ = false;
  for (auto& [shard, peer] : peers_) {
    for (RoutedReplies::Output& output : peer.routed.replies().take()) {
      if (output.kind == RoutedReplies::Kind::kRetryAs) {
        RequestGroup& group = *peer.awaited.front().group;
        if (group.count == 1) group.bytes = std::move(output.bytes);
      } else if (output.kind == RoutedReplies::Kind::kPart) {
        listener.on_reply_part(*peer.awaited.front().group, std::move(output.bytes));
      } else if (output.kind == RoutedReplies::Kind::kReply && !peer.awaited.empty()) {
        take_reply(shard, peer, std::move(output.bytes), listener);
      } else if (shard == shard_of_channels() || is_wanted_message(output.bytes)) {
        listener.on_push(output.bytes);
      }
    }
    const bool only_syncs = !peer.awaited.empty() && std::ranges::all_of(peer.awaited, &Awaited::is_sync);
    const bool takes_subscriptions = moves_subscriptions_ && shard == routes_.home();
    if (only_syncs && !takes_subscriptions && peer.routed.assume_state_if_silent()) forget_syncs(peer);
    awaits_forwarding_ = awaits_forwarding_ || peer.proxied->session().awaits_forwarding();
    // The last request of a half-closed connection may have been misrouted, and can still go to another shard.
    const bool has_finished = peer.proxied->client().half_closed() && peer.awaited.empty();
    if (!failure_ && !has_finished) failure_ = peer.proxied->client().close_reason();
  }
}

void ShardConnections::forget_syncs(Peer& peer) {
  for (const Awaited& awaited : std::exchange(peer.awaited, {})) syncs_pending_ -= awaited.replies;
}

void ShardConnections::take_reply(ShardId shard, Peer& peer, std::string reply, Listener& listener) {
  const Awaited awaited = peer.awaited.front();
  if (--peer.awaited.front().replies == 0) peer.awaited.pop_front();
  if (awaited.group != nullptr) return listener.on_reply(*awaited.group, shard, std::move(reply));
  if (!awaited.is_sync) return;
  ensure(syncs_pending_ > 0, "each request that copies the state to a shard was counted");
  --syncs_pending_;
  if (!failure_ && reply.starts_with('-')) failure_ = CloseReason::kStateLost;
}

// A published message reaches every shard, so only a shard's own events count. A message may also arrive after the
// client has unsubscribed, before this shard has heard of that.
bool ShardConnections::is_wanted_message(std::string_view push) const {
  if (!is_message(push)) return true;
  const std::vector<resp::Reply> words = resp::read_reply(push).reply.elements;
  if (!subscriber_ || words.size() < 3) return false;
  const bool by_pattern = words[0].text == "pmessage";
  return is_event_channel(words[by_pattern ? 2 : 1].text) &&
         state(*subscriber_).subscribes_to(words[1].text, by_pattern);
}

void ShardConnections::spread_state(ShardId source) {
  const ConnectionState& wanted = state(source);
  if (source == subscriber_.value_or(source)) subscriber_ = wanted.subscribed() ? std::optional(source) : std::nullopt;
  for (auto& [shard, peer] : peers_) {
    if (shard != source) sync(shard, peer, wanted);
  }
  follows_all_shards_ = peers_.size() > routes_.others().size();
}

void ShardConnections::sync(ShardId shard, Peer& peer, const ConnectionState& wanted) {
  // A connection without a leader takes the login directly, so that a shard that is down does not hold up the client.
  if (!peer.proxied->attachment().open()) peer.routed.assume_login(wanted);
  std::vector<std::string> requests = peer.state().requests_to_match(wanted);
  if (shard != subscriber_) {
    peer.state().match_event_subscriptions(subscriber_ ? state(*subscriber_) : wanted, requests);
  }
  send_sync(peer, requests);
}

// Each step waits for the replies of the one before it, and so does the client's reply to EXEC.
void ShardConnections::continue_moving_subscriptions() {
  const ShardId home = routes_.home();
  if (subscriber_.value_or(home) == home) moves_subscriptions_ = false;
  if (!moves_subscriptions_ || syncing()) return;
  const ConnectionState& at_home = connection(home).state().answered();
  if (!syncing()) send_sync(peers_.at(home), at_home.requests_to_subscribe(state(*subscriber_)));
  if (syncing()) return;
  moves_subscriptions_ = false;
  subscriber_ = home;
  spread_state(home);
}

void ShardConnections::send_sync(Peer& peer, const std::vector<std::string>& requests) {
  if (requests.empty()) return;
  peer.awaited.push_back({.replies = requests.size(), .is_sync = true});
  syncs_pending_ += requests.size();
  for (const std::string& request : requests) peer.proxied->from_client(request);
}

void ShardConnections::reset() {
  std::erase_if(peers_, [this](const auto& peer) {
    if (peer.first != kOwnShard) sockets_.disconnect(peer.first);
    return peer.first != kOwnShard;
  });
  subscriber_.reset();
  follows_all_shards_ = false;
}

void ShardConnections::follow_routes() {
  if (moves_subscriptions_ && !failure_) continue_moving_subscriptions();
  std::erase_if(peers_, [this](const auto& entry) {
    const auto& [shard, peer] = entry;
    if (shard == kOwnShard || routes_.others().contains(shard) || !peer.awaited.empty()) return false;
    // The client is closed if it has subscriptions, watched keys or a transaction there.
    const bool is_needed = shard == subscriber_ || state(shard).is_watching() || state(shard).is_prepared();
    if (!failure_ && is_needed) failure_ = CloseReason::kShardRemoved;
    if (!is_needed) sockets_.disconnect(shard);
    return !is_needed;
  });
  if (syncs_pending_ > 0 || peers_.size() > routes_.others().size()) return;
  if (!state(subscriber_.value_or(kOwnShard)).needs_events_of_all_shards()) return;
  for (const auto& [shard, leader] : routes_.others()) connection(shard);
  follows_all_shards_ = true;
}

std::optional<ShardId> ShardConnections::shard_of_watches() const {
  const auto found = std::ranges::find_if(peers_, [](auto& peer) { return peer.second.state().is_watching(); });
  return found == peers_.end() ? std::nullopt : std::optional(found->first);
}

std::optional<ShardId> ShardConnections::prepared_shard() const {
  const auto found = std::ranges::find_if(peers_, [](auto& peer) { return peer.second.state().is_prepared(); });
  return found == peers_.end() ? std::nullopt : std::optional(found->first);
}

void ShardConnections::note_gave_up() {
  for (auto& [shard, peer] : peers_) peer.proxied->client().note_gave_up();
}

bool ShardConnections::are_abandoned_by(const ClientSide& client) const {
  return std::ranges::any_of(peers_, [&client](const auto& peer) {
    const Attachment& attachment = peer.second.proxied->attachment();
    return std::ranges::any_of(peer.second.awaited, &Awaited::is_for_client) && attachment.is_abandoned_by(client);
  });
}

}  // namespace redraft::proxy
