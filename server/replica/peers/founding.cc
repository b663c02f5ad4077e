#include <fmt/core.h>

#include <algorithm>

#include "base/planted.h"
#include "server/replica/peers/peer_frames.h"
#include "server/replica/peers/peers.h"

// Bootstraps a cluster of several nodes, and reports what prevents that.

namespace redraft::replica {
namespace {

constexpr std::uint64_t kTellMissing_us = 5'000'000;

std::string place_of(const PeerAddress& address) {
  const bool v6 = address.host.find(':') != std::string::npos;
  return (v6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.peer_port);
}

}  // namespace

// The member with the lowest id bootstraps the cluster, once it has completed a handshake with every initial member and
// none of them has a cluster. A wiped node alone therefore cannot create a second cluster (storage-faults row 16,
// pitfall D10).
void Peers::try_bootstrap() {
  if (identity_.node_id == 0) return;  // this node is waiting to be added to a cluster
  std::vector<raft::Member> members = initial_members([](const Peer& peer) { return peer.cluster_id.empty(); });
  if (members.empty()) return;
  ClusterId cluster;
  host_.random_bytes(std::span(reinterpret_cast<char*>(cluster.data()), cluster.size()));
  cluster[0] |= 1;  // the all-zero id means "no cluster"
  listener_.cluster_agreed(cluster, raft::Configuration(to_hex(cluster), std::move(members)));
}

std::optional<raft::Configuration> Peers::lost_configuration() const {
  const std::vector<InitialMember>& initial = settings_.values().initial_cluster;
  const bool is_initial = std::ranges::find(initial, identity_.node_id, &InitialMember::node) != initial.end();
  if (!is_initial || members_.empty() || members_.size() + 1 != initial.size()) return std::nullopt;
  std::vector<raft::Member> members = initial_members([this](const Peer& peer) {
    return peer.cluster_id.empty() || (peer.cluster_id == cluster_hex() && peer.status.blank == 1);
  });
  if (members.empty()) return std::nullopt;
  return raft::Configuration(cluster_hex(), std::move(members));
}

// Returns the initial members as their handshakes describe them. The result is empty unless this node is the one to
// bootstrap the cluster and all other members satisfy `fits`.
std::vector<raft::Member> Peers::initial_members(const std::function<bool(const Peer&)>& fits) const {
  std::vector<raft::Member> members;
  raft::Member self;
  self.id = raft::NodeId{identity_.node_id};
  self.incarnation = raft::Incarnation{identity_.incarnation};
  self.address = to_text(own_address_);
  self.hostname = settings_.values().announce_hostname;
  self.voter = true;
  members.push_back(self);
  for (const PeerAddress& initial : members_) {
    const auto peer = peers_.find(initial.node);
    if (initial.node < identity_.node_id || peer == peers_.end() || !fits(peer->second)) return {};
    raft::Member member;
    member.id = raft::NodeId{initial.node};
    member.incarnation = peer->second.incarnation;
    member.address = peer->second.address;
    member.hostname = peer->second.hostname;
    member.voter = true;
    members.push_back(member);
  }
  return members;
}

void Peers::receive_cluster(Link& link, std::string_view bytes) {
  ClusterId cluster;
  if (bytes.size() != cluster.size()) {
    refuse(link, "sent a malformed cluster id");
    return;
  }
  if (has_cluster()) return;
  std::copy(bytes.begin(), bytes.end(), reinterpret_cast<char*>(cluster.data()));
  listener_.cluster_agreed(cluster, {});
}

// Sends the cluster id to a member that has no cluster yet, once the initial configuration is durable on this node.
// `objection` has verified that the member has the recorded incarnation.
void Peers::offer_cluster(Link& link) {
  if (link.node == 0 || link.dialled_node == 0 || !link.peer.cluster_id.empty()) return;
  const bool unchecked = planted::is(planted::Bug::kIncarnationUnchecked);
  if (!configuration_.is_recorded(link.peer.node, link.peer.incarnation) && !unchecked) return;
  Frame frame;
  frame.header.push_back(kCluster);
  frame.header.append(reinterpret_cast<const char*>(identity_.cluster_id.data()), identity_.cluster_id.size());
  host_.send(link.id, std::move(frame));
}

// ---- Reporting unreachable nodes

// Logs each distinct reason only once, until the peer is reached.
void Peers::note_trouble(std::uint64_t node, const std::string& reason) {
  if (node == 0 || node >= kContactBase) return;
  Trouble& trouble = trouble_[node];
  trouble.reason = reason;
  if (std::ranges::find(trouble.told, reason) != trouble.told.end()) return;
  trouble.told.push_back(reason);
  const auto where = dialled_.find(node);
  const std::string at = where == dialled_.end() ? "" : " at " + place_of(where->second);
  host_.log(LogLevel::kNotice, fmt::format("Node {}{} is unreachable: {}", node, at, reason));
}

std::string Peers::missing() const {
  if (has_cluster() || identity_.node_id == 0) return {};
  std::string text;
  for (const PeerAddress& member : members_) {
    const bool linked = std::ranges::any_of(
        links_, [&](const auto& one) { return one.second.proven && one.second.dialled_node == member.node; });
    if (linked) continue;
    const auto trouble = trouble_.find(member.node);
    text += fmt::format("{}node {} at {}: {}", text.empty() ? "" : "; ", member.node, place_of(member),
                        trouble == trouble_.end() ? "no answer yet" : trouble->second.reason);
  }
  if (!text.empty() || members_.empty()) return text;
  const PeerAddress& founder = *std::ranges::min_element(members_, {}, &PeerAddress::node);
  if (founder.node > identity_.node_id) return {};
  return fmt::format("node {}, which bootstraps the cluster once it reaches every member", founder.node);
}

void Peers::tell_what_is_missing(Time now) {
  if (now.monotonic_us < told_missing_us_ + kTellMissing_us) return;
  const bool first = told_missing_us_ == 0;  // skip the first warning, because members start one after another
  told_missing_us_ = now.monotonic_us;
  const std::string text = first ? std::string() : missing();
  if (!text.empty())
    host_.log(LogLevel::kWarning, fmt::format("The cluster is not bootstrapped yet: waiting for {}", text));
}

}  // namespace redraft::replica
