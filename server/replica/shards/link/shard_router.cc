#include "server/replica/shards/link/shard_router.h"

#include <algorithm>

#include "base/planted.h"
#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

using EnvelopeKind = ShardEnvelope::Kind;

// The limits for the messages that wait until one shard's leader is found.
constexpr std::uint64_t kBacklogAge_us = 2'000'000;
constexpr std::size_t kBacklogBytesMax = std::size_t{64} << 20;
constexpr std::uint64_t kWaitingPoll_us = 20'000;
constexpr std::uint64_t kQueuePoll_us = 1'000;  // while a link's buffers are full
constexpr std::uint64_t kRelayedCallMax_us = 30'000'000;

// Published messages and the pieces of an import always take the bulk lane, which keeps their order.
Lane lane_for(ShardChannel channel, std::size_t size) {
  const bool is_ordered = channel == ShardChannel::kPublish || channel == ShardChannel::kImport;
  return is_ordered || size > ShardLinks::kPieceSize / 2 ? Lane::kBulk : Lane::kControl;
}

ShardNetwork::Endpoint endpoint_at(std::string_view address_text, const std::string& hostname, std::uint16_t tls_port,
                                   const std::string& name) {
  const MemberAddress address = parse_member_address(address_text).value_or(MemberAddress{});
  return {address.host, hostname, address.port, tls_port, name};
}

}  // namespace

ShardRouter::ShardRouter(ShardLinks& links, const ShardMap& map, Group& group, Peers& peers, const Time& now)
    : links_(links),
      map_(map),
      group_(group),
      peers_(peers),
      now_(now),
      routes_(links, map, group, now, [this](ShardRoutes::Hop hop, ShardId destination) {
        send_on(hop, envelope(EnvelopeKind::kProbe, destination));
      }) {}

// ---- Sending

ShardEnvelope ShardRouter::envelope(EnvelopeKind kind, ShardId destination) const {
  return {.kind = kind,
          .cluster = map_.attached() ? map_.cluster().id : 0,
          .from = map_.attached() ? map_.self() : store::kNoShard,
          .to = destination > kShardIdMax ? store::kNoShard : destination,
          .term = map_.leads() ? map_.term() : 0,
          .level = group_.feature_level()};
}

bool ShardRouter::send_on(ShardRoutes::Hop hop, const ShardEnvelope& sent) {
  std::string bytes = store::encode(sent);
  if (!hop.is_relay) return links_.send(hop.link, std::move(bytes));
  ShardEnvelope outer = envelope(EnvelopeKind::kRelay, sent.to);
  outer.payload = bytes;
  return links_.send(hop.link, store::encode(outer));
}

void ShardRouter::send(ShardId to, ShardChannel channel, std::string message) {
  if (to == map_.self()) {
    local_.emplace_back([this, to, channel, bytes = std::move(message)] {
      if (map_.leads() && receivers_.contains(channel)) receivers_.at(channel)(to, bytes);
    });
    return;
  }
  if (!map_.attached() || to == store::kNoShard || map_.has_left(to)) return;
  Message waiting{channel, std::move(message), now_.monotonic_us + kBacklogAge_us};
  if (!backlogs_.contains(to) && transmit(to, waiting)) return;
  Backlog& backlog = backlogs_[to];
  if (backlog.bytes > kBacklogBytesMax) return;
  backlog.bytes += waiting.bytes.size() + sizeof(Message);
  backlog.messages.push_back(std::move(waiting));
  wake_at(now_.monotonic_us + kWaitingPoll_us);
}

bool ShardRouter::transmit(ShardId to, const Message& message) {
  const std::optional<ShardRoutes::Hop> hop = routes_.link_to(to, lane_for(message.channel, message.bytes.size()));
  if (!hop) return false;
  ShardEnvelope sent = envelope(EnvelopeKind::kMessage, to);
  sent.channel = static_cast<std::uint8_t>(message.channel);
  sent.payload = message.bytes;
  return send_on(*hop, sent);
}

bool ShardRouter::is_congested(ShardId to) {
  if (!links_.has_queued() || to == map_.self() || map_.has_left(to)) return false;
  const std::optional<ShardRoutes::Hop> hop = routes_.link_to(to, Lane::kBulk);
  return hop && links_.has_queued(hop->link);
}

void ShardRouter::call(ShardId to, ShardChannel channel, std::string request, std::uint64_t timeout_us, Finish finish) {
  const ShardId destination = to == map_.self() ? ShardRoutes::kOwnGroup : to;
  Call& call = calls_[++last_call_];
  call = {destination, channel, std::move(request), now_.monotonic_us + timeout_us, std::move(finish)};
  wake_at(transmit(last_call_, call) ? call.until_us : std::min(call.until_us, now_.monotonic_us + kWaitingPoll_us));
}

bool ShardRouter::transmit(std::uint64_t id, Call& call) {
  if (call.destination == ShardRoutes::kOwnGroup && map_.leads()) {
    call.sent_on = LinkId{};
    local_.emplace_back([this, id] { serve_own(id); });
    return true;
  }
  const bool is_shard = call.destination != ShardRoutes::kOwnGroup && call.destination <= kShardIdMax;
  if (is_shard && (!map_.attached() || map_.has_left(call.destination))) return false;
  const auto hop = routes_.link_to(call.destination, lane_for(call.channel, call.request.size()));
  if (!hop) return false;
  ShardEnvelope sent = envelope(EnvelopeKind::kRequest, call.destination);
  sent.channel = static_cast<std::uint8_t>(call.channel);
  sent.call = id;
  sent.payload = call.request;
  if (send_on(*hop, sent)) call.sent_on = hop->link;
  return call.sent_on.has_value();
}

void ShardRouter::serve_own(std::uint64_t id) {
  const auto call = calls_.find(id);
  if (call == calls_.end()) return;
  if (!map_.leads()) {
    call->second.sent_on.reset();
    return wake_at(now_.monotonic_us);
  }
  const auto server = servers_.find(call->second.channel);
  if (server == servers_.end()) return;
  server->second(call->second.request, [this, id](std::string response) {
    local_.emplace_back([this, id, bytes = std::move(response)] { finish(id, bytes); });
  });
}

void ShardRouter::send_waiting() {
  bool waits = false;
  for (auto backlog = backlogs_.begin(); backlog != backlogs_.end();) {
    std::deque<Message>& messages = backlog->second.messages;
    while (!messages.empty() && (now_.monotonic_us >= messages.front().until_us || map_.has_left(backlog->first) ||
                                 transmit(backlog->first, messages.front()))) {
      backlog->second.bytes -= messages.front().bytes.size() + sizeof(Message);
      messages.pop_front();
    }
    backlog = messages.empty() ? backlogs_.erase(backlog) : std::next(backlog);
  }
  for (auto& [id, call] : calls_) {
    if (!call.sent_on && !transmit(id, call)) waits = true;
    wake_at(call.until_us);
  }
  if (waits || !backlogs_.empty()) wake_at(now_.monotonic_us + kWaitingPoll_us);
}

void ShardRouter::time_out_calls() {
  std::vector<std::uint64_t> overdue;
  for (const auto& [id, call] : calls_) {
    if (now_.monotonic_us >= call.until_us || (!call.sent_on && map_.has_left(call.destination))) overdue.push_back(id);
  }
  for (const std::uint64_t id : overdue) finish(id, std::nullopt);
}

void ShardRouter::finish(std::uint64_t id, std::optional<std::string_view> response) {
  if (const auto call = calls_.extract(id)) call.mapped().finish(response);
}

// ---- Receiving

void ShardRouter::deliver() {
  if (next_step_us() > now_.monotonic_us && !links_.has_queued()) return;
  links_.flush();
  for (const ShardLinks::Event& event : links_.take_events()) handle(event);
  if (now_.monotonic_us >= next_step_us_) {
    next_step_us_ = ~std::uint64_t{0};
    time_out_calls();
    send_waiting();
  }
  // Deliveries that these callbacks add wait for the next event loop iteration, which follows at once.
  for (const std::function<void()>& delivery : std::exchange(local_, {})) delivery();
  if (now_.monotonic_us >= routes_.next_step_us()) routes_.advance();
}

std::uint64_t ShardRouter::next_step_us() const {
  if (!local_.empty() || links_.has_events()) return now_.monotonic_us;
  const std::uint64_t next_us = std::max(now_.monotonic_us, std::min(next_step_us_, routes_.next_step_us()));
  return links_.has_queued() ? std::min(next_us, now_.monotonic_us + kQueuePoll_us) : next_us;
}

void ShardRouter::handle(const ShardLinks::Event& event) {
  if (event.kind == ShardLinks::Event::Kind::kMessage) {
    if (const std::optional<ShardEnvelope> received = ShardEnvelope::parse(event.message))
      receive(event, identity_.checked(event, *received));
    return;
  }
  wake_at(now_.monotonic_us);
  if (event.kind == ShardLinks::Event::Kind::kWrongSecret) return identity_.note_wrong_secret(event.dialled);
  if (event.kind == ShardLinks::Event::Kind::kUp) return routes_.link_up(event.dialled);
  routes_.link_down(event.dialled);
  for (auto& [id, call] : calls_) {
    if (event.link != LinkId{} && call.sent_on == event.link) call.until_us = now_.monotonic_us;
  }
}

void ShardRouter::receive(const ShardLinks::Event& event, const ShardEnvelope& received) {
  const bool same_cluster = map_.attached() && received.cluster == map_.cluster().id;
  if (same_cluster && received.term != 0 && received.from != store::kNoShard) {
    routes_.leader_heard(received.from, received.term, event.address);
    levels_[received.from] = received.level;
  }
  relay_answer(event.link, received);
  const auto call = calls_.find(received.call);
  const bool answers_call = call != calls_.end() && call->second.sent_on == event.link;
  switch (received.kind) {
    case EnvelopeKind::kMessage:
    case EnvelopeKind::kRequest:
    case EnvelopeKind::kProbe:
      return receive_addressed(event, received);
    case EnvelopeKind::kResponse:
      if (answers_call) finish(received.call, received.payload);
      return;
    case EnvelopeKind::kLeader:
    case EnvelopeKind::kFollower:
    case EnvelopeKind::kWrongShard:
      if (answers_call) call->second.sent_on.reset();  // the request was not served, so it may be sent again
      routes_.status(event.dialled, received);
      return wake_at(now_.monotonic_us);
    case EnvelopeKind::kExpelled:
      if (same_cluster && received.to == map_.self() && map_.leads()) expelled_();
      return;
    case EnvelopeKind::kRelay:
      return relay(event, received.payload);
  }
}

// A node that is not of this cluster may only ask for the leader, and use the channel on which groups join.
bool ShardRouter::is_addressee(const ShardLinks::Event& event, const ShardEnvelope& received) const {
  if (group_.raft() == nullptr || group_.removed()) return false;
  if (!identity_.admits(event, received)) return false;
  if (received.to != store::kNoShard) {
    return map_.attached() && received.cluster == map_.cluster().id && received.to == map_.self();
  }
  if (received.kind != EnvelopeKind::kRequest) return received.kind == EnvelopeKind::kProbe;
  return event.same_group || received.channel == static_cast<std::uint8_t>(ShardChannel::kMembership);
}

void ShardRouter::receive_addressed(const ShardLinks::Event& event, const ShardEnvelope& received) {
  if (!is_addressee(event, received)) return answer(event.link, EnvelopeKind::kWrongShard, received.call);
  const bool serves_early =
      planted::is(planted::Bug::kAbortBeforeTermStart) && group_.raft_leads() &&
      (received.kind == EnvelopeKind::kProbe || received.channel == static_cast<std::uint8_t>(ShardChannel::kCommit));
  if (!map_.leads() && !serves_early) {
    const std::optional<MemberAddress> leader = group_.leader_known() ? group_.leader_address() : std::nullopt;
    return answer(event.link, EnvelopeKind::kFollower, received.call, leader ? to_text(*leader) : std::string());
  }
  if (received.kind == EnvelopeKind::kProbe) return answer(event.link, EnvelopeKind::kLeader, 0);
  const auto channel = static_cast<ShardChannel>(received.channel);
  if (received.to != store::kNoShard && map_.has_left(received.from) && channel != ShardChannel::kMembership) {
    links_.send(event.link, store::encode(envelope(EnvelopeKind::kExpelled, received.from)));
  } else if (received.kind == EnvelopeKind::kMessage) {
    const auto receiver = receivers_.find(channel);
    if (receiver != receivers_.end()) receiver->second(received.from, received.payload);
  } else if (const auto server = servers_.find(channel); server != servers_.end()) {
    server->second(received.payload, [this, link = event.link, id = received.call](const std::string& response) {
      answer(link, EnvelopeKind::kResponse, id, response);
    });
  }
}

void ShardRouter::answer(LinkId link, EnvelopeKind kind, std::uint64_t call, std::string_view payload) {
  ShardEnvelope sent = envelope(kind, store::kNoShard);
  sent.call = call;
  sent.payload = payload;
  links_.send(link, store::encode(sent));
}

// ---- Relaying

// A relay forwards only on a direct link, so no message travels in a circle. It answers a probe for the leader.
void ShardRouter::relay(const ShardLinks::Event& event, std::string_view bytes) {
  std::optional<ShardEnvelope> inner = ShardEnvelope::parse(bytes);
  if (!inner || inner->to == store::kNoShard) return;
  const EnvelopeKind kind = inner->kind;
  if (kind != EnvelopeKind::kMessage && kind != EnvelopeKind::kRequest && kind != EnvelopeKind::kProbe) return;
  const bool is_own = inner->to == map_.self();
  const bool is_member = group_.raft() != nullptr && !group_.removed() && map_.attached() && !map_.left();
  if (!is_member || inner->cluster != map_.cluster().id || (!is_own && map_.find(inner->to) == nullptr) ||
      !identity_.admits(event, *inner)) {
    return answer(event.link, EnvelopeKind::kWrongShard, inner->call);
  }
  if (is_own && map_.leads()) return receive_addressed(event, *inner);
  if (map_.has_left(inner->from)) {
    links_.send(event.link, store::encode(envelope(EnvelopeKind::kExpelled, inner->from)));
    return;
  }
  const Lane lane = lane_for(static_cast<ShardChannel>(inner->channel), inner->payload.size());
  const std::optional<LinkId> link = routes_.direct_link_to(is_own ? ShardRoutes::kOwnGroup : inner->to, lane);
  if (!link) return answer(event.link, EnvelopeKind::kFollower, inner->call);
  if (kind == EnvelopeKind::kProbe) return answer(event.link, EnvelopeKind::kLeader, 0);
  if (kind == EnvelopeKind::kRequest) {
    while (!relayed_calls_.empty() && now_.monotonic_us >= relayed_calls_.begin()->second.until_us) {
      relayed_calls_.erase(relayed_calls_.begin());
    }
    relayed_calls_[++last_call_] = {event.link, inner->call, *link, now_.monotonic_us + kRelayedCallMax_us};
    inner->call = last_call_;
  }
  inner->term = 0;  // or the receiver would take this node for the leader of the sender's shard
  links_.send(*link, store::encode(*inner));
}

void ShardRouter::relay_answer(LinkId link, const ShardEnvelope& received) {
  const bool is_response = received.kind == EnvelopeKind::kResponse;
  if (!is_response && received.kind != EnvelopeKind::kFollower && received.kind != EnvelopeKind::kWrongShard) return;
  const auto found = relayed_calls_.find(received.call);
  if (found == relayed_calls_.end() || found->second.sent_on != link) return;
  const RelayedCall relayed = relayed_calls_.extract(found).mapped();
  is_response ? answer(relayed.origin, EnvelopeKind::kResponse, relayed.call, received.payload)
              : answer(relayed.origin, EnvelopeKind::kFollower, relayed.call);
}

// ---- The map

std::uint32_t ShardRouter::level_of(ShardId shard) const {
  if (shard == map_.self()) return group_.feature_level();
  if (const auto reported = levels_.find(shard); reported != levels_.end()) return reported->second;
  const ShardDescription* const description = map_.find(shard);
  return description == nullptr ? 0 : description->level;
}

std::vector<ShardId> ShardRouter::shards() const {
  std::vector<ShardId> all;
  if (map_.self() != store::kNoShard) all.push_back(map_.self());
  if (map_.left()) return all;
  for (const auto& [shard, description] : map_.others()) all.push_back(shard);
  std::ranges::sort(all);
  return all;
}

ShardId ShardRouter::shard_of_node(std::string_view node_name) const {
  if (map_.own_member(node_name) != nullptr) return map_.self();
  const ShardDescription* const description = map_.find_node(node_name);
  return description == nullptr ? store::kNoShard : description->shard;
}

std::optional<ShardNetwork::Endpoint> ShardRouter::leader_of(ShardId shard) const {
  if (const ShardDescription* const description = map_.find(shard)) {
    const ShardDescription::Member& leader = *description->find(description->leader);
    Endpoint endpoint = endpoint_at(leader.address, leader.hostname, leader.tls_port, leader.name);
    endpoint.term = description->version.term;
    return endpoint;
  }
  if (shard != map_.self() || group_.raft() == nullptr) return std::nullopt;
  const raft::NodeId known = group_.raft()->leader();
  const raft::Member* const leader =
      group_.raft()->configuration().find(known.value != 0 ? known : group_.replicated_log().last_leader());
  if (leader == nullptr) return std::nullopt;
  return endpoint_at(leader->address, leader->hostname, peers_.tls_port_of(leader->id.value), map_.name_of(*leader));
}

std::uint64_t ShardRouter::last_job_of(ShardId shard) const {
  if (shard == map_.self()) return map_.state().last_job;
  const ShardDescription* const description = map_.find(shard);
  return description == nullptr ? 0 : description->last_job;
}

}  // namespace redraft::replica
