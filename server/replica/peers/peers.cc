#include "server/replica/peers/peers.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/little_endian.h"
#include "base/planted.h"
#include "raft/keepalive.h"
#include "server/commands/feature_level.h"
#include "server/replica/peers/peer_frames.h"

namespace redraft::replica {
namespace {

// The handshake timeout. It equals the time for which a connection may have unacknowledged bytes
// (server/net/peer_network.cc).
constexpr std::uint64_t kHandshakeMax_us = 2'000'000;

}  // namespace

Peers::Peers(Host& host, const Settings& settings, Listener& listener)
    : host_(host), settings_(settings), listener_(listener) {}

Peers::~Peers() = default;

bool Peers::has_cluster() const {
  return identity_.cluster_id != ClusterId{};
}

void Peers::set_identity(const wal::Identity& identity) {
  const bool another = identity_.incarnation != 0 &&
                       (identity.cluster_id != identity_.cluster_id || identity.node_id != identity_.node_id);
  identity_ = identity;
  fence_.load(cluster_hex(identity_));
  if (!another) return;
  // The existing links were set up with the old identity. Close them, so that new handshakes are made.
  for (const LinkId id : table_.ids()) {
    host_.close_link(id);
    link_down(id, false);
  }
}

void Peers::leave_group() {
  set_identity({});
  addresses_.forget_members();
  admission_.set_configuration({}, {});
  table_.peers.clear();
  set_leader_status({raft::Role::kFollower, {}, {}});
}

void Peers::set_configuration(const raft::Configuration& configuration, const raft::Configuration& committed) {
  admission_.set_configuration(configuration, committed);
  addresses_.drop_removed(configuration);
  for (const LinkId id : table_.ids()) {
    PeerLink* link = table_.find(id);
    if (link == nullptr || !link->proven || link->between_shards || link->peer.node.value == 0) continue;
    if (const auto rejection = admission_.check_membership(link->peer)) {
      refuse(*link, rejection->code, rejection->reason);  // tells a node that it was removed (pitfall D4)
    } else {
      offer_cluster(*link);  // the peer may have connected before this node had its first configuration
    }
  }
  update_keepalives();
}

// ---- Links

// Repeats the handshake on the existing links.
void Peers::announce() {
  for (auto& [id, link] : table_.links) {
    if (link.ready && link.dialled_node != 0 && link.lane == Lane::kControl) send_handshake(link, false);
  }
}

void Peers::adopt_connected_peers() {
  for (const auto& [id, link] : table_.links) {
    if (link.dialled_node == 0) addresses_.adopt(link);
  }
}

void Peers::link_up(LinkId id, std::uint64_t dialled_node, Lane lane, Time now) {
  // While this node is loading, it does not know its own identity, so it closes the link. The peer will dial again.
  if (identity_.incarnation == 0) {
    host_.close_link(id);
    return;
  }
  own_address_.link_opened(id, admission_.configuration().find(raft::NodeId{identity_.node_id}));
  PeerLink& link = table_.links[id.value];
  link = {};
  link.id = id;
  link.lane = lane;
  link.dialled_node = dialled_node;
  link.since_us = now.monotonic_us;
  link.nonce.resize(kNonceSize);
  host_.random_bytes(std::span(link.nonce.data(), link.nonce.size()));
  if (dialled_node != 0) send_handshake(link, false);
}

// Closes links whose handshake has timed out. Otherwise a power cut in mid-handshake leaves a link open forever (found
// by redraft-sim --first 402144).
void Peers::advance(Time now) {
  std::vector<LinkId> silent;
  for (const auto& [id, link] : table_.links) {
    if (!link.proven && now.monotonic_us >= link.since_us + kHandshakeMax_us) silent.push_back(link.id);
  }
  for (const LinkId id : silent) {
    if (PeerLink* link = table_.find(id)) refuse(*link, "cannot be identified: no handshake within 2 seconds", true);
  }
  addresses_.tick();
  if (own_address_.switch_if_unreachable(table_, now)) announce();
  bootstrap_.warn_if_waiting(now);
}

void Peers::link_input(LinkId id, SharedBytes frame, Time now) {
  PeerLink* link = table_.find(id);
  if (link == nullptr || frame.empty()) return;
  link->heard_us = now.monotonic_us;
  const std::string_view body = frame.view().substr(1);
  const char kind = frame.view().front();
  if (kind == kHelloControl || kind == kHelloBulk) {
    if (link->dialled_node == 0) link->lane = kind == kHelloControl ? Lane::kControl : Lane::kBulk;
    receive_hello(*link, body);
    return;
  }
  if (kind == kProof) {
    receive_proof(*link, body, now);
    return;
  }
  if (!link->proven) return refuse(*link, "sent a frame before authenticating");
  if (kind == kRenewedProof) {
    link->peer_proof = body;
    if (!is_proof_valid(*link)) refuse(*link, std::string(Mismatches::kOtherSecret));
    return;
  }
  if (link->between_shards) {
    if (!shard_links_.receive(*link, kind, body)) refuse(*link, "sent a frame that is not valid between shards");
    return;
  }
  if (channel_.receive(*link, kind, body)) return;
  if (kind == kCluster) {
    receive_cluster(*link, body);
    return;
  }
  if (link->ready) receive_frame(*link, kind, frame);
}

void Peers::receive_frame(PeerLink& link, char kind, const SharedBytes& frame) {
  const std::string_view body = frame.view().substr(1);
  switch (kind) {
    case kMessage:
      receive_message(link, frame);
      return;
    case kBulk:
      listener_.bulk_frame(link.node, frame.slice(1, frame.size() - 1));
      return;
    case kStatus:
      if (const auto status = read_status(body)) receive_status(link, *status);
      return;
    case kTransfer:
      if (body.size() == 8) listener_.transfer_asked(load_little<std::uint64_t>(body.data()));
      return;
    case kDrain:
      if (body.size() == 1) listener_.drain_asked(body.front() != 0);
      return;
    case kForward:
      listener_.settings_forwarded(frame.slice(1, frame.size() - 1));
      return;
    case kAuditReport:
      if (body.size() >= 8) {
        listener_.audit_reported(link.node, load_little<std::uint64_t>(body.data()), std::string(body.substr(8)));
      }
      return;
    case kHaltReport:
      listener_.halt_reported(link.node, body);
      return;
    case kPoisonReads:
      listener_.poison_reads_reported(link.node, body);
      return;
    case kIdentityReport:
      if (identity_reported_) identity_reported_(body);
      return;
    case kAddress:
      addresses_.receive_address(body);
      return;
    case kProbe:
      paths_.receive_probe(link, body);
      return;
    case kRelay:
      listener_.relay_frame(link.node, link.peer.boot, frame.slice(1, frame.size() - 1));
      return;
    default:
      refuse(link, "sent a frame of an unknown type");
  }
}

void Peers::receive_status(const PeerLink& link, const PeerStatus& status) {
  if (const auto peer = table_.peers.find(link.node); peer != table_.peers.end()) {
    peer->second.status = status;
    peer->second.status_us = link.heard_us;
    if (status.echo_us != 0) {
      peer->second.round_trips.add(link.heard_us - std::min(status.echo_us, link.heard_us), link.heard_us);
      paths_.note_round_trip(link.node, peer->second.round_trips.newest_us(), link.heard_us);
    }
  }
  listener_.peer_status(link.node, status);
}

void Peers::link_down(LinkId id, bool garbled) {
  const auto found = table_.links.find(id.value);
  if (found == table_.links.end()) return;
  const PeerLink link = std::move(found->second);
  if (garbled) {
    log_refusal(link, "sent data that is not the peer protocol. Is a Redis client connecting to the peer port?");
  }
  table_.links.erase(found);
  shard_links_.link_closed(id, link.dialled_node);
  channel_.contact_closed(link.dialled_node, {}, false);
  if (!link.ready) addresses_.dial_failed(link.dialled_node);
  if (link.refused) addresses_.refused_by(link.dialled_node);
  const auto peer = table_.peers.find(link.node);
  if (link.node == 0 || peer == table_.peers.end()) return;
  if (peer->second.bulk == link.id) peer->second.bulk.reset();
  if (peer->second.control == link.id) {
    peer->second.control.reset();
    listener_.peer_lost(link.node);
  }
}

void Peers::dial_failed(std::uint64_t node, Lane lane, bool refused) {
  if (lane != Lane::kControl) return;
  if (node >= kShardDialBase) return shard_links_.link_closed({}, node);
  std::string reason = host_.dial_trouble(node);
  if (reason.empty()) reason = refused ? "connection refused" : "the connection failed or timed out";
  if (channel_.dial_failed(node, reason)) return;
  addresses_.dial_failed(node);
  const auto peer = table_.peers.find(node);
  if (!refused || peer == table_.peers.end() || !peer->second.was_ready) {
    errors_.unreachable(node, addresses_.dialled(node), reason);
    return;
  }
  peer->second.was_ready = false;
  errors_.already_logged(node, reason);  // Listener::peer_refused logs the error
  listener_.peer_refused(node);
}

// ---- Frames

bool Peers::send(const raft::Envelope& envelope) {
  PeerLink* link = table_.sending_link(envelope.to.value, Lane::kControl);
  return link != nullptr && host_.send(link->id, frame_of(envelope));
}

Frame Peers::frame_of(const raft::Envelope& envelope) {
  raft::encode(envelope, frame_);
  Frame frame;
  frame.header.reserve(5 + frame_.header.size());
  frame.header.push_back(kMessage);
  append_little<std::uint32_t>(frame.header, static_cast<std::uint32_t>(frame_.header.size()));
  frame.header += frame_.header;
  frame.payloads = std::move(frame_.payloads);
  return frame;
}

void Peers::set_leader_status(const raft::LeaderStatus& status) {
  leader_status_ = status;
  update_keepalives();
}

// Supplies the host with the frames that it sends while the replica is busy (raft/keepalive.h).
// Both connections to a peer get the frame, because one of them may be blocked by a large message.
void Peers::update_keepalives() {
  std::vector<Keepalive> keepalives;
  for (const auto& [node, peer] : table_.peers) {
    const raft::NodeId to{node};
    std::optional<raft::Message> message = raft::keepalive(leader_status_, to);
    if (!message || (to != leader_status_.leader && !admission_.configuration().contains(to))) continue;
    const Frame frame = frame_of({.from = raft::NodeId{identity_.node_id},
                                  .to = to,
                                  .group = {},
                                  .incarnation = raft::Incarnation{identity_.incarnation},
                                  .message = std::move(*message)});
    for (const Lane lane : {Lane::kControl, Lane::kBulk}) {
      const PeerLink* link = table_.sending_link(node, lane);
      if (link != nullptr) keepalives.push_back({link->id, frame.header});
    }
  }
  host_.set_keepalives(std::move(keepalives));
}

void Peers::receive_message(PeerLink& link, const SharedBytes& frame) {
  const std::string_view bytes = frame.view();
  const std::size_t size = bytes.size() < 5 ? 0 : load_little<std::uint32_t>(bytes.data() + 1);
  if (bytes.size() < 5 || size > bytes.size() - 5) return refuse(link, "sent a message with a truncated header");
  Result<raft::Envelope> envelope = raft::decode(bytes.substr(5, size), frame.slice(5 + size, bytes.size() - 5 - size));
  if (!envelope) {
    return refuse(link, fmt::format("sent a message that cannot be decoded: {}", envelope.error().message));
  }
  // A message must come from the node and incarnation that the handshake named, and be addressed to this node
  // (pitfall B13).
  if (envelope->from.value != link.node || envelope->incarnation != link.peer.incarnation ||
      envelope->to.value != identity_.node_id) {
    return refuse(link, "sent a message whose sender or recipient does not match the handshake");
  }
  listener_.peer_message(std::move(*envelope));
}

bool Peers::send_bulk(std::uint64_t to, std::string header, SharedBytes bytes) {
  PeerLink* link = table_.sending_link(to, Lane::kBulk);
  if (link == nullptr) return false;
  Frame frame;
  frame.header.push_back(kBulk);
  frame.header += header;
  if (!bytes.empty()) frame.payloads.push_back(std::move(bytes));
  return host_.send(link->id, std::move(frame));
}

bool Peers::send_relay(std::uint64_t to, const std::string& header, const SharedBytes& bytes) {
  PeerLink* link = table_.sending_link(to, Lane::kBulk);
  if (link == nullptr) return false;
  Frame frame;
  frame.header.push_back(kRelay);
  frame.header += header;
  if (!bytes.empty()) frame.payloads.push_back(bytes);
  return host_.send(link->id, std::move(frame));
}

void Peers::send_status(const PeerStatus& status) {
  for (const auto& [node, peer] : table_.peers) send_status_to(node, status);
}

bool Peers::send_status_to(std::uint64_t node, const PeerStatus& status) {
  PeerLink* link = table_.sending_link(node, Lane::kControl);
  if (link == nullptr) return false;
  Frame frame;
  frame.header.push_back(kStatus);
  PeerStatus told = status;
  const Peer& peer = table_.peers.at(node);
  if (peer.status.sent_us != 0) {
    told.echo_us = peer.status.sent_us + status.sent_us - std::min(peer.status_us, status.sent_us);
  }
  paths_.add_to(told, node);
  append_status(frame.header, told);
  return host_.send(link->id, std::move(frame));
}

bool Peers::ask_transfer(std::uint64_t leader, std::uint64_t to_node) {
  std::string body;
  append_little<std::uint64_t>(body, to_node);
  return table_.send_to(leader, kTransfer, body);
}

bool Peers::ask_drain(std::uint64_t node, bool drained) {
  return table_.send_to(node, kDrain, std::string(1, drained ? '\1' : '\0'));
}

bool Peers::forward(std::uint64_t leader, const std::string& command) {
  return table_.send_to(leader, kForward, command);
}

bool Peers::report_audit(std::uint64_t leader, std::uint64_t index, std::string_view digest) {
  std::string body;
  append_little<std::uint64_t>(body, index);
  body += digest;
  return table_.send_to(leader, kAuditReport, body);
}

void Peers::send_halt_report(std::uint64_t node, std::string_view report) {
  table_.send_to(node, kHaltReport, report);
}

void Peers::send_poison_reads(std::uint64_t node, std::string_view reads) {
  table_.send_to(node, kPoisonReads, reads);
}

void Peers::send_identity_report(std::uint64_t node, std::string_view report) {
  table_.send_to(node, kIdentityReport, report);
}

std::optional<Peers::Announcement> Peers::announced(std::uint64_t node) const {
  const auto peer = table_.peers.find(node);
  if (peer == table_.peers.end() || peer->second.incarnation.value == 0) return std::nullopt;
  return Announcement{peer->second.incarnation, peer->second.address, peer->second.hostname};
}

std::uint32_t Peers::supported_level() const {
  std::uint32_t all = commands::kNewestLevel;
  for (const raft::Member& member : admission_.configuration().members()) {
    if (member.id.value == identity_.node_id) continue;
    const Peer* const peer = table_.peer(member.id.value);
    all = std::min(all, peer == nullptr ? 0 : peer->features);
  }
  return all;
}

void Peers::require_level(std::uint8_t level) {
  if (level == admission_.required_level()) return;
  admission_.require_level(level);
  for (const LinkId id : table_.ids()) {
    PeerLink* const link = table_.find(id);
    if (link == nullptr || !link->proven || link->between_shards) continue;
    if (const std::string reason = admission_.check_level(link->peer); !reason.empty()) {
      refuse(*link, Refusal::kOther, reason);
    }
  }
}

Peers::View Peers::view(std::uint64_t node) const {
  const auto peer = table_.peers.find(node);
  if (peer == table_.peers.end()) return {};
  View view{.status = peer->second.status, .round_trip_us = peer->second.round_trips.newest_us()};
  view.shortest_round_trip_us = peer->second.round_trips.shortest_us();
  view.features = peer->second.features;
  view.status_us = peer->second.status_us;
  if (!peer->second.control) return view;
  view.up = true;
  view.since_ms = peer->second.since_ms;
  view.unsent_bytes = host_.unsent_bytes(*peer->second.control);
  return view;
}

bool Peers::has_heard_from(std::uint64_t node, std::uint64_t since_us) const {
  return std::ranges::any_of(table_.links, [&](const auto& one) {
    return one.second.ready && one.second.node == node && one.second.heard_us >= since_us;
  });
}

std::uint16_t Peers::tls_port_of(std::uint64_t node) const {
  const Values& values = settings_.values();
  if (node == identity_.node_id) {
    return values.tls_port != 0 && values.announce_tls_port != 0 ? values.announce_tls_port : values.tls_port;
  }
  const auto peer = table_.peers.find(node);
  return peer == table_.peers.end() ? std::uint16_t{0} : static_cast<std::uint16_t>(peer->second.status.tls_port);
}

std::size_t Peers::unsent_bulk(std::uint64_t node) const {
  const auto peer = table_.peers.find(node);
  return peer == table_.peers.end() || !peer->second.bulk ? 0 : host_.unsent_bytes(*peer->second.bulk);
}

}  // namespace redraft::replica
