#include <fmt/core.h>

#include <algorithm>

#include "base/little_endian.h"
#include "server/commands/feature_level.h"
#include "server/replica/peers/peer_frames.h"
#include "server/replica/peers/peers.h"

// Determines the address that this node advertises, and the addresses at which it looks for the other members.

namespace redraft::replica {
namespace {

// How long to wait for an incoming connection. A member dials within half a second, possibly after a name lookup.
constexpr std::uint64_t kMembersComeMax_us = 1'500'000;

constexpr std::uint32_t kRefusalsMax = 20;
constexpr std::uint32_t kRestMax_s = 10;

bool is_name(std::string_view host) {
  return host.find(':') == std::string_view::npos && host.find_first_not_of("0123456789.") != std::string_view::npos;
}

bool is_loopback_host(std::string_view host) {
  return host.starts_with("127.") || host == "::1" || host == "localhost";
}

}  // namespace

std::string bound_host(const Values& values) {
  std::string loopback;
  for (std::string_view word : values.bind) {
    if (word.starts_with('-')) word.remove_prefix(1);  // "-" marks an address that this machine may lack
    if (word == "*" || word == "0.0.0.0" || word == "::*" || word == "::") return {};
    if (!is_loopback_host(word)) return std::string(word);
    if (loopback.empty()) loopback = word;
  }
  return loopback;
}

// ---- This node

// An address that was learned at run time is kept until the configured address changes.
void Peers::set_own_address(const MemberAddress& address, bool guessed) {
  own_host_guessed_ = guessed;
  if (address == told_address_) return;
  told_address_ = address;
  own_address_ = address;
}

void Peers::learn_own_host(LinkId link) {
  const std::string host = host_.local_host(link);
  if (host.empty()) return;
  if (!is_loopback_host(host) || is_loopback_host(own_address_.host)) link_host_ = host;
  // If no setting names this node's host, use the local address of a link to another machine.
  if (own_host_guessed_ && !is_loopback_host(host) && is_loopback_host(own_address_.host)) own_address_.host = host;
  // If this node moved earlier and the configuration records its new address, prefer that to the outdated settings.
  const raft::Member* self = configuration_.find(raft::NodeId{identity_.node_id});
  const auto recorded = self == nullptr ? std::nullopt : parse_member_address(self->address);
  if (!recorded || *recorded == own_address_ || recorded->host != host || own_address_is_settled()) return;
  if (!host_.has_address(own_address_.host)) own_address_ = *recorded;
}

bool Peers::own_address_is_settled() const {
  return !settings_.values().announce_ip.empty() || is_name(told_address_.host);
}

// If this node reaches other members but none connects to it, the configured address is no longer its own or is not
// reachable. The node then alternates between advertising its listening address and the configured one until a member
// connects, because behind NAT the configured address is the right one.
void Peers::doubt_own_address(Time now) {
  bool heard = false;
  for (const auto& [id, link] : links_) {
    if (!link.ready || link.lane != Lane::kControl) continue;
    if (link.dialled_node == 0) return;
    heard = heard || now.monotonic_us >= link.since_us + kMembersComeMax_us;
  }
  if (!heard || own_address_is_settled() || link_host_.empty() || now.monotonic_us < doubted_us_ + kMembersComeMax_us)
    return;
  doubted_us_ = now.monotonic_us;
  const Values& values = settings_.values();
  MemberAddress here{bound_host(values), values.main_port(), values.peer_port};
  if (here.host.empty()) here.host = link_host_;
  if (here.peer_port == 0) here.peer_port = static_cast<std::uint16_t>(here.port + 10000);
  if (values.announce_port != 0) here.port = values.announce_port;
  if (values.announce_bus_port != 0) here.peer_port = values.announce_bus_port;
  const MemberAddress& next = own_address_ == here ? told_address_ : here;
  if (next == own_address_) return;
  host_.log(LogLevel::kNotice, fmt::format("No member connects to this node at {}: advertising {} instead",
                                           to_text(own_address_), to_text(next)));
  own_address_ = next;
  announce();
}

// Repeats the handshake on the existing links.
void Peers::announce() {
  for (auto& [id, link] : links_) {
    if (link.ready && link.dialled_node != 0 && link.lane == Lane::kControl) send_handshake(link, false);
  }
}

// ---- The others

void Peers::set_members(std::span<const PeerAddress> members) {
  std::vector<PeerAddress> others;
  for (const PeerAddress& member : members) {
    // Skip a member at this node's own address. It is this node's old id, from before its directory was wiped and it
    // rejoined.
    const bool here = member.host == own_address_.host && member.peer_port == own_address_.peer_port;
    if (member.node != identity_.node_id && !here) others.push_back(member);
  }
  if (others == members_) return;
  for (const PeerAddress& member : others) {
    if (std::ranges::find(members_, member) == members_.end()) dialled_.erase(member.node);
  }
  members_ = std::move(others);
  // Forget the advertised addresses that the configuration now records.
  std::erase_if(adopted_, [&](const auto& one) { return std::ranges::find(members_, one.second) != members_.end(); });
  dial();
}

// Handles a member that this node's configuration lists at another address, or not at all yet. Replies to it need an
// outgoing link, so it is dialled at its advertised address. The leader then records that address (membership.cc).
void Peers::adopt(const Link& link) {
  if (!link.ready || link.lane != Lane::kControl) return;
  const std::optional<MemberAddress> address = parse_member_address(link.peer.address);
  if (!address || address->peer_port == 0) return;
  const PeerAddress announced{link.node, address->host, address->peer_port};
  if (std::ranges::find(members_, announced) != members_.end()) {
    if (adopted_.erase(link.node) != 0) dial();
    return;
  }
  if (const auto known = adopted_.find(link.node); known != adopted_.end() && known->second == announced) return;
  adopted_[link.node] = announced;
  dialled_.erase(link.node);
  dial();
}

void Peers::adopt_connected_peers() {
  for (const auto& [id, link] : links_) {
    if (link.dialled_node == 0) adopt(link);
  }
}

// Returns the addresses at which a member may be, the most likely first. A configured hostname comes before an IP
// address, which may have changed.
std::vector<PeerAddress> Peers::ways_to(std::uint64_t node) const {
  std::vector<PeerAddress> ways;
  const auto add = [&](const PeerAddress& way) {
    const bool here = way.host == own_address_.host && way.peer_port == own_address_.peer_port;
    if (!here && std::ranges::find(ways, way) == ways.end()) ways.push_back(way);
  };
  const std::vector<InitialMember>& initial = settings_.values().initial_cluster;
  const auto configured = std::ranges::find(initial, node, &InitialMember::node);
  const auto recorded = std::ranges::find(members_, node, &PeerAddress::node);
  const bool named = recorded != members_.end() && is_name(recorded->host);
  if (configured != initial.end() && is_name(configured->host) && !named) {
    add({node, configured->host, configured->peer_port});
  }
  if (const auto said = adopted_.find(node); said != adopted_.end()) add(said->second);
  if (recorded != members_.end()) add(*recorded);
  if (const auto told = told_ways_.find(node); told != told_ways_.end()) add(told->second);
  if (configured != initial.end()) add({node, configured->host, configured->peer_port});
  // If only hostnames are known, they may not resolve, so also try the address from which the member connected.
  const auto peer = peers_.find(node);
  const bool only_names = std::ranges::all_of(ways, [](const PeerAddress& way) { return is_name(way.host); });
  if (only_names && !ways.empty() && peer != peers_.end() && !peer->second.seen_at.empty()) {
    add({node, peer->second.seen_at, ways.front().peer_port});
  }
  return ways;
}

void Peers::dial() {
  std::vector<PeerAddress> all;
  const auto look_for = [&](std::uint64_t node) {
    if (const auto refusals = refusals_.find(node); refusals != refusals_.end() && refusals->second.rest_seconds != 0) {
      return;
    }
    const std::vector<PeerAddress> ways = ways_to(node);
    if (ways.empty()) return;
    const auto chosen = std::ranges::find(ways, dialled_[node]);
    all.push_back(dialled_[node] = chosen == ways.end() ? ways.front() : *chosen);
  };
  for (const PeerAddress& member : members_) look_for(member.node);
  for (const auto& [node, address] : adopted_) {
    if (std::ranges::find(members_, node, &PeerAddress::node) == members_.end()) look_for(node);
  }
  for (const auto& [number, contact] : contacts_)
    all.push_back({number, contact.address.host, contact.address.peer_port});
  host_.set_peers(all);
}

// Called when a member explicitly refuses this node. Retrying twice a second for days would only fill both server logs,
// so back off. The first retries are fast, because the refusal may be brief: the member may be mistaking this node for
// another one whose machine has just failed.
void Peers::refused_by(std::uint64_t node) {
  if (node == 0 || node >= kContactBase) return;
  Refusals& refusals = refusals_[node];
  if (++refusals.count < kRefusalsMax) return;
  refusals.rest_seconds = std::min(kRestMax_s, refusals.count - kRefusalsMax + 1);
  dial();
}

// Counts down the back-off periods. Called once a second.
void Peers::end_rests() {
  std::erase_if(refusals_, [&](const auto& one) {
    const auto peer = peers_.find(one.first);
    return one.second.rest_seconds == 0 && peer != peers_.end() && peer->second.control;
  });
  bool over = false;
  for (auto& [node, refusals] : refusals_) over = (refusals.rest_seconds != 0 && --refusals.rest_seconds == 0) || over;
  if (over) dial();
}

// Tries the next address of each member that was not reached. Called once a second.
void Peers::look_elsewhere() {
  bool changed = false;
  for (const std::uint64_t node : std::exchange(missed_, {})) {
    const auto peer = peers_.find(node);
    if (!dialled_.contains(node) || (peer != peers_.end() && peer->second.control)) continue;
    const std::vector<PeerAddress> ways = ways_to(node);
    if (ways.size() < 2) continue;
    const auto tried = std::ranges::find(ways, dialled_[node]);
    dialled_[node] = tried == ways.end() || tried + 1 == ways.end() ? ways.front() : *(tried + 1);
    changed = true;
  }
  if (changed) dial();
}

// Tells members each other's addresses. Two members that both moved while disconnected from each other find each other
// through this node, which reaches both.
void Peers::introduce(std::uint64_t node) {
  const auto here = dialled_.find(node);
  if (here == dialled_.end()) return;
  for (const auto& [other, way] : dialled_) {
    if (other == node || sending_link(other, Lane::kControl) == nullptr) continue;
    tell_way(node, way);
    tell_way(other, here->second);
  }
}

void Peers::tell_way(std::uint64_t to, const PeerAddress& way) {
  if (peers_.at(to).features < commands::kSecondLevel) return;
  std::string body;
  append_little<std::uint64_t>(body, way.node);
  append_little<std::uint16_t>(body, way.peer_port);
  send_small_to(to, kWay, body + way.host);
}

void Peers::receive_way(std::string_view body) {
  constexpr std::size_t kHostAt = 10;
  if (body.size() <= kHostAt) return;
  const auto node = load_little<std::uint64_t>(body.data());
  if (std::ranges::find(members_, node, &PeerAddress::node) == members_.end()) return;
  told_ways_[node] = {node, std::string(body.substr(kHostAt)), load_little<std::uint16_t>(body.data() + 8)};
}

}  // namespace redraft::replica
