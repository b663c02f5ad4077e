#include "server/replica/peers/bootstrap.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "server/replica/peers/admission.h"
#include "server/replica/peers/founding.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kWarnInterval_us = 5'000'000;
constexpr std::uint64_t kWaitingWarnInterval_us = 30'000'000;
constexpr std::string_view kWaitingReason =
    "This node has no data and has found no running member of its group, and 'bootstrap no' keeps it from starting "
    "an empty cluster. If other members still have their data, start them. If all data directories are lost, run "
    "redraft-admin restore with --nodes, or shard restore for one of several shards. If the group is new, run "
    "redraft-admin bootstrap";

}  // namespace

bool Bootstrap::waits() const {
  return identity_.cluster_id == ClusterId{} && identity_.node_id != 0 && !is_permitted();
}

std::string_view Bootstrap::waiting_reason() const {
  return is_forbidden() ? refusal_ : kWaitingReason;
}

std::string Bootstrap::peer_with_cluster() const {
  for (const auto& [id, link] : table_.links) {
    if (!link.proven || link.between_shards || link.peer.node.value == 0 || link.peer.cluster_id.empty()) continue;
    return fmt::format("node {} at {} is a member of a cluster", link.peer.node.value, link.peer.address);
  }
  return {};
}

std::string Bootstrap::obstacle() const {
  if (std::string peer = peer_with_cluster(); !peer.empty()) return peer;
  if (is_forbidden()) return refusal_;
  const std::string awaited = missing();
  return awaited.empty() ? awaited : "it waits for " + awaited;
}

std::optional<Bootstrap::NewCluster> Bootstrap::try_create(Time now) {
  if (identity_.node_id == 0) return std::nullopt;  // this node is waiting to be added to a cluster
  std::vector<raft::Member> members = initial_members([](const Peer& peer) { return peer.cluster_id.empty(); });
  if (members.empty()) return std::nullopt;
  const ClusterId cluster = new_group_id(host_, now.wall_ms, own_.get().peer_port);
  return NewCluster{cluster, raft::Configuration(to_hex(cluster), std::move(members))};
}

std::optional<raft::Configuration> Bootstrap::lost_configuration() const {
  const std::vector<InitialMember>& initial = settings_.values().initial_cluster;
  const bool is_initial = std::ranges::find(initial, identity_.node_id, &InitialMember::node) != initial.end();
  if (!is_initial || addresses_.members().empty() || addresses_.members().size() + 1 != initial.size())
    return std::nullopt;
  std::vector<raft::Member> members = initial_members([this](const Peer& peer) {
    return peer.cluster_id.empty() || (peer.cluster_id == cluster_hex(identity_) && peer.status.blank == 1);
  });
  if (members.empty()) return std::nullopt;
  return raft::Configuration(cluster_hex(identity_), std::move(members));
}

// Returns the initial members as their handshakes describe them. The result is empty unless this node is the one to
// bootstrap the cluster and all other members satisfy `fits`.
std::vector<raft::Member> Bootstrap::initial_members(const std::function<bool(const Peer&)>& fits) const {
  if (!is_permitted()) return {};
  std::vector<raft::Member> members;
  raft::Member self;
  self.id = raft::NodeId{identity_.node_id};
  self.incarnation = raft::Incarnation{identity_.incarnation};
  self.address = to_text(own_.get());
  self.hostname = settings_.values().announce_hostname;
  self.voter = true;
  members.push_back(self);
  for (const PeerAddress& initial : addresses_.members()) {
    const Peer* peer = table_.peer(initial.node);
    if (initial.node < identity_.node_id || peer == nullptr || !fits(*peer)) return {};
    raft::Member member;
    member.id = raft::NodeId{initial.node};
    member.incarnation = peer->incarnation;
    member.address = peer->address;
    member.hostname = peer->hostname;
    member.voter = true;
    members.push_back(member);
  }
  return members;
}

std::string Bootstrap::missing() const {
  if (identity_.cluster_id != ClusterId{} || identity_.node_id == 0) return {};
  std::string text;
  for (const PeerAddress& member : addresses_.members()) {
    const bool linked = std::ranges::any_of(
        table_.links, [&](const auto& one) { return one.second.proven && one.second.dialled_node == member.node; });
    if (linked) continue;
    text += fmt::format("{}node {} at {}: {}", text.empty() ? "" : "; ", member.node, to_text(member),
                        errors_.last_error(member.node));
  }
  if (!text.empty() || addresses_.members().empty()) return text;
  const PeerAddress& lowest = *std::ranges::min_element(addresses_.members(), {}, &PeerAddress::node);
  if (lowest.node > identity_.node_id) return {};
  return fmt::format("node {}, which bootstraps the cluster once it reaches every member", lowest.node);
}

void Bootstrap::warn_if_waiting(Time now) {
  if (now.monotonic_us < warned_us_ + (waits() ? kWaitingWarnInterval_us : kWarnInterval_us)) return;
  const bool first = warned_us_ == 0;  // skip the first warning, because members start one after another
  warned_us_ = now.monotonic_us;
  if (waits() && !first) return host_.log(LogLevel::kWarning, std::string(waiting_reason()));
  const std::string text = first ? std::string() : missing();
  if (!text.empty())
    host_.log(LogLevel::kWarning, fmt::format("The cluster is not bootstrapped yet: waiting for {}", text));
}

}  // namespace redraft::replica
