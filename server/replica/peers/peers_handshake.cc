#include <fmt/core.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/little_endian.h"
#include "base/planted.h"
#include "server/commands/feature_level.h"
#include "server/replica/peers/peer_frames.h"
#include "server/replica/peers/peers.h"
#include "server/replica/settings/secrets.h"

// The handshake of a new link, in which both nodes prove the cluster's secret, and the refusal of a link.

namespace redraft::replica {
namespace {

constexpr std::size_t kSignatureSize = 32;

// A proof has one signature for each secret that its sender accepts. One common secret is enough.
bool is_same_proof(std::string_view proof, std::string_view expected) {
  if (proof.size() != kSignatureSize && proof.size() != 2 * kSignatureSize) return false;
  for (; !expected.empty(); expected.remove_prefix(kSignatureSize)) {
    const std::string_view own = expected.substr(0, kSignatureSize);
    if (is_same_signature(proof.substr(0, kSignatureSize), own) || is_same_signature(proof.substr(kSignatureSize), own))
      return true;
  }
  return false;
}

}  // namespace

void Peers::send_handshake(PeerLink& link, bool with_proof) {
  raft::Handshake own;
  own.features = {admission_.required_level(), commands::kNewestLevel};
  own.cluster_id = cluster_hex(identity_);
  own.group = link_purpose(link);
  own.node = raft::NodeId{identity_.node_id};
  own.expected_peer = raft::NodeId{link.dialled_node < kContactBase ? link.dialled_node : 0};
  own.incarnation = raft::Incarnation{identity_.incarnation};
  own.boot = identity_.boot;
  own.address = to_text(own_address());
  own.hostname = settings_.values().announce_hostname;
  own.nonce = link.nonce;
  if (with_proof) {
    own.proof = own_proof(link);
    const bool serves = leader_status_.role == raft::Role::kLeader && !fence_.in_doubt() && !fence_.raised();
    if (serves && own.group.value == 0) own.group = raft::GroupId{kServingLeader};
  } else if (link.dialled_node == 0 && relation_to_(link.peer.cluster_id) == Relation::kHasReplaced) {
    own.proof = proof_of_replacement(link.peer_nonce, link.peer.cluster_id);
  }
  Frame frame;
  frame.header.push_back(with_proof ? kProof : (link.lane == Lane::kControl ? kHelloControl : kHelloBulk));
  frame.header += raft::encode_handshake(own);
  host_.send(link.id, std::move(frame));
}

std::string Peers::own_proof(const PeerLink& link) const {
  return link.between_shards ? shard_proof(link, true) : proof_of(link.peer_nonce, link.nonce, identity_.node_id);
}

bool Peers::is_proof_valid(const PeerLink& link) const {
  return is_same_proof(link.peer_proof, link.between_shards
                                            ? shard_proof(link, false)
                                            : proof_of(link.nonce, link.peer_nonce, link.peer.node.value));
}

// The renewed proofs let the links outlast a change by the manual, so that no message between the nodes is lost.
void Peers::secrets_changed() {
  for (const LinkId id : table_.ids()) {
    PeerLink* const link = table_.find(id);
    if (link == nullptr || !link->proven) continue;
    if (!is_proof_valid(*link)) {
      refuse(*link, "has proven only a cluster-secret that was removed");
    } else if (NewFeature(Feature::kRenewedProofs).is_in(link->peer.features.highest)) {
      table_.send(id, kRenewedProof, own_proof(*link));
    }
  }
}

std::string Peers::proof_of(const std::string& to_nonce, const std::string& from_nonce, std::uint64_t node) const {
  std::string text = "redraft-peer-1";
  text += to_nonce;
  text += from_nonce;
  append_little<std::uint64_t>(text, node);
  return sign(text);
}

std::string Peers::proof_of_replacement(const std::string& nonce, const std::string& replaced_group) const {
  return sign("redraft-replaced-1" + nonce + replaced_group);
}

std::string Peers::sign(const std::string& text) const {
  const Secrets secrets = Secrets::of(settings_, "cluster-secret");
  std::string proof;
  for (const std::string_view secret : secrets.all()) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned int size = 0;
    const auto* bytes = reinterpret_cast<const unsigned char*>(text.data());
    const unsigned char* done =
        HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()), bytes, text.size(), digest.data(), &size);
    ensure(done != nullptr && size == kSignatureSize, "an HMAC over a short text succeeds");
    proof.append(reinterpret_cast<const char*>(digest.data()), size);
  }
  return proof;
}

void Peers::receive_hello(PeerLink& link, std::string_view bytes) {
  Result<raft::Handshake> peer = raft::decode_handshake(bytes);
  if (!peer) return refuse(link, "sent a malformed handshake");
  link.peer = std::move(*peer);
  link.peer_nonce = link.peer.nonce;
  if (receive_shard_hello(link)) return;
  if (const std::string reason = admission_.check_handshake(link.peer); !reason.empty()) {
    // Answer before closing, so that the node that dialled can see the mismatch in this node's handshake.
    if (link.dialled_node == 0) send_handshake(link, false);
    // Only the address of a member counts, so a copy that runs elsewhere stops nobody.
    const bool has_dialled_member = link.dialled_node != 0 && link.dialled_node < kContactBase;
    if (has_dialled_member &&
        is_same_proof(link.peer.proof, proof_of_replacement(link.nonce, cluster_hex(identity_)))) {
      fence_.raise({Fence::Cause::kSuperseded});
      return refuse(link, "belongs to the group that has replaced this one");
    }
    if (!is_at_place_of_member(link)) return refuse(link, reason);
    // The node that dialled still proves the secret, so that the other one can trust its claim to that address.
    if (link.dialled_node == 0) return log_refusal(link, reason);
    send_handshake(link, true);
    note_mismatch(link, Mismatches::kOtherGroup);
    return refuse(link, reason);
  }
  // Without this node's proof, the bootstrapping node cannot make it a member of a new cluster.
  if (bootstrap_.is_forbidden() && !has_cluster() && link.peer.cluster_id.empty()) {
    return refuse(link, "has no cluster, and this node takes no part in a bootstrap");
  }
  const std::uint64_t wanted = link.dialled_node < kContactBase ? link.dialled_node : 0;
  // A member that has joined again has an id above those of initial-cluster. It tells an emptied node to do the same.
  const bool has_rejoined =
      !has_cluster() && !link.peer.cluster_id.empty() &&
      std::ranges::count(settings_.values().initial_cluster, link.peer.node.value, &InitialMember::node) == 0;
  if (wanted != 0 && link.peer.node.value != 0 && link.peer.node.value != wanted && !has_rejoined) {
    return refuse(link, fmt::format("answers at the address of node {}", wanted));
  }
  if (link.dialled_node == 0) send_handshake(link, false);
  send_handshake(link, true);
}

// Returns true if a member was dialled, and a node of another group has answered under that member's id.
bool Peers::is_at_place_of_member(const PeerLink& link) const {
  const raft::Handshake& peer = link.peer;
  if (!has_cluster() || peer.cluster_id.empty() || peer.cluster_id == cluster_hex(identity_)) return false;
  if (link.dialled_node == 0) return peer.expected_peer.value == identity_.node_id;
  // CLUSTER REPLICATE adds a node as a learner just before it changes groups.
  return link.dialled_node == peer.node.value && admission_.configuration().is_voter(peer.node);
}

void Peers::note_mismatch(const PeerLink& link, std::string_view reason) {
  const raft::Member* const member = admission_.configuration().find(raft::NodeId{link.dialled_node});
  const std::optional<MemberAddress> address = parse_member_address(member == nullptr ? "" : member->address);
  if (address) mismatches_.note({0, 0, host_and_port(address->host, address->port), std::string(reason)});
}

// Handles an authenticated node of another group that expects a member of its own at this node's address.
void Peers::receive_claim(const PeerLink& link, bool is_from_leader) {
  const std::optional<MemberAddress> address = parse_member_address(link.peer.address);
  switch (relation_to_(link.peer.cluster_id)) {
    case Relation::kUnrelated:
      return mismatches_.note_claim({});
    case Relation::kAboutToReplace:
      if (is_from_leader) fence_.raise({Fence::Cause::kOverruled});
      return;
    case Relation::kMayHaveReplaced:  // the other node dials again
      return;
    case Relation::kHasReplaced:  // the other node has not fenced itself
      if (!address) return;
      return mismatches_.note({0, 0, host_and_port(address->host, address->port),
                               "is in a group that this one has replaced, and may still serve its old data"});
  }
}

void Peers::receive_proof(PeerLink& link, std::string_view bytes, Time now) {
  Result<raft::Handshake> peer = raft::decode_handshake(bytes);
  if (!peer || link.peer_nonce.empty() || peer->nonce != link.peer_nonce || peer->node != link.peer.node ||
      peer->cluster_id != link.peer.cluster_id || peer->incarnation != link.peer.incarnation) {
    return refuse(link, "sent an authentication frame that does not match its handshake");
  }
  link.peer_proof = peer->proof;
  if (!is_proof_valid(link)) {
    if (link.between_shards) shard_links_.link_unproven(link.dialled_node);
    return refuse(link, std::string(Mismatches::kOtherSecret));
  }
  if (link.between_shards) {
    link.proven = true;
    return shard_link_ready(link);
  }
  if (const std::string reason = admission_.check_handshake(*peer); !reason.empty()) {
    if (link.dialled_node == 0 && is_at_place_of_member(link)) receive_claim(link, peer->group.value == kServingLeader);
    return refuse(link, reason);
  }
  link.proven = true;
  if (const auto rejection = admission_.check_membership(*peer)) {
    return refuse(link, rejection->code, rejection->reason);
  }
  if (const std::string reason = admission_.check_level(*peer); !reason.empty()) {
    // INFO shows the level of a refused member, from which `status` tells why it is down.
    if (admission_.configuration().contains(peer->node))
      table_.peers[peer->node.value].features = peer->features.highest;
    return refuse(link, Refusal::kOther, reason);
  }
  if (const std::string reason = admission_.check_duplicate(link); !reason.empty()) {
    return refuse(link, Refusal::kOther, reason);
  }
  become_ready(link, now);
}

void Peers::become_ready(PeerLink& link, Time now) {
  if (link.dialled_node >= kContactBase) return channel_.contact_ready(link);
  link.node = link.peer.node.value;
  if (link.node == 0) return;  // a peer without an id wants to join, and will send a join request
  Peer& peer = table_.peers[link.node];
  if (peer.incarnation != link.peer.incarnation) peer.boot = 0;
  peer.incarnation = link.peer.incarnation;
  peer.boot = std::max(peer.boot, link.peer.boot);
  peer.features = link.peer.features.highest;
  peer.cluster_id = link.peer.cluster_id;
  peer.address = link.peer.address;
  peer.hostname = link.peer.hostname;
  if (link.dialled_node == 0) peer.seen_at = host_.remote_host(link.id);
  if (link.dialled_node != 0) errors_.reached(link.node);
  link.ready = has_cluster() && link.peer.cluster_id == cluster_hex(identity_);
  if (!has_cluster()) {
    if (const auto cluster = bootstrap_.try_create(now)) listener_.cluster_agreed(cluster->id, cluster->configuration);
    return;
  }
  if (link.dialled_node == 0) {
    addresses_.adopt(link);
    return;
  }
  if (!link.ready) {
    offer_cluster(link);
    return;
  }
  (link.lane == Lane::kControl ? peer.control : peer.bulk) = link.id;
  update_keepalives();
  if (link.lane == Lane::kControl) {
    peer.since_ms = now.wall_ms;
    peer.was_ready = true;
    addresses_.share_addresses(link.node);
    listener_.peer_ready(link.node);
  } else {
    listener_.relay_ready(link.node);
  }
}

void Peers::receive_cluster(PeerLink& link, std::string_view bytes) {
  ClusterId cluster;
  if (bytes.size() != cluster.size()) return refuse(link, "sent a malformed cluster id");
  if (has_cluster()) return;
  std::copy(bytes.begin(), bytes.end(), reinterpret_cast<char*>(cluster.data()));
  listener_.cluster_agreed(cluster, {});
}

// Sends the cluster id to a member that has no cluster yet, once the initial configuration is durable on this node.
void Peers::offer_cluster(PeerLink& link) {
  if (link.node == 0 || link.dialled_node == 0 || !link.peer.cluster_id.empty()) return;
  const bool unchecked = planted::is(planted::Bug::kIncarnationUnchecked);
  if (!admission_.configuration().is_recorded(link.peer.node, link.peer.incarnation) && !unchecked) return;
  const ClusterId& cluster = identity_.cluster_id;
  table_.send(link.id, kCluster, {reinterpret_cast<const char*>(cluster.data()), cluster.size()});
}

void Peers::log_refusal(const PeerLink& link, const std::string& reason) {
  // CLUSTER REPLICATE adds a node as a learner just before it changes groups, so the first links to it are refused.
  const raft::Configuration& durable = admission_.configuration();
  const raft::NodeId dialled{link.dialled_node < kContactBase && !durable.empty() ? link.dialled_node : 0};
  const bool adds = dialled > durable.highest_id() || (durable.contains(dialled) && durable.find(dialled)->promote);
  const bool is_added = link.dialled_node == 0 && link.peer.expected_peer.value != 0 && addresses_.members().empty() &&
                        *settings_.find("initial-slots") == "none";
  const std::string& group = link.peer.cluster_id;
  if ((adds || is_added) && has_cluster() && !group.empty() && group != cluster_hex(identity_)) {
    return host_.log(LogLevel::kVerbose, fmt::format("Peer link refused: node {} {}", link.peer.node.value, reason));
  }
  errors_.refused(link, reason, identity_.node_id == 0, has_cluster());
}

void Peers::refuse(PeerLink& link, Refusal why, const std::string& reason) {
  std::string body(1, static_cast<char>(why));
  body += fmt::format("node {} {}", link.peer.node.value, reason);
  table_.send(link.id, kRefusal, body);
  refuse(link, reason);
}

void Peers::refuse(PeerLink& link, const std::string& reason, bool timed_out) {
  log_refusal(link, reason);
  const LinkId id = link.id;
  const std::uint64_t dialled = link.dialled_node;
  addresses_.dial_failed(dialled);
  link.dialled_node = 0;  // keeps link_down from also reporting the closed contact, without the reason
  host_.close_link(id);
  link_down(id, false);
  shard_links_.link_closed(id, dialled);
  channel_.contact_closed(dialled, "it " + reason, !timed_out);
}

}  // namespace redraft::replica
