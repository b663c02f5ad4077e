#include "base/little_endian.h"
#include "server/commands/feature_level.h"
#include "server/replica/peers/peer_frames.h"
#include "server/replica/peers/peers.h"

// The part of the handshake that differs for links between shards (docs/internals/shard-map.md). Such a link joins two
// nodes that know the same secret, whatever groups they belong to, and carries no frames of Raft or membership.

namespace redraft::replica {

// Returns the `group` field of this node's handshake.
raft::GroupId Peers::link_purpose(const PeerLink& link) const {
  if (link.between_shards || link.dialled_node >= kShardDialBase) return raft::GroupId{kShardLinkPurpose};
  return raft::GroupId{link.dialled_node >= kContactBase && has_cluster() ? kMeetPurpose : 0};
}

// Handles a hello if it begins a link between shards, or should have. Returns false for all other links.
bool Peers::receive_shard_hello(PeerLink& link) {
  const raft::Handshake& peer = link.peer;
  const bool both_in_groups = has_cluster() && !peer.cluster_id.empty();
  const bool other_group = both_in_groups && peer.cluster_id != cluster_hex(identity_);
  const bool offered = peer.group.value == kShardLinkPurpose || (peer.group.value == kMeetPurpose && other_group);
  const bool wanted = link.dialled_node == 0 || link_purpose(link).value != 0;
  if (both_in_groups && offered && wanted && !link.proven && peer.nonce.size() == kNonceSize) {
    link.between_shards = true;
    if (link.dialled_node == 0) send_handshake(link, false);
    send_handshake(link, true);
    return true;
  }
  if (link.dialled_node >= kContactBase && other_group && peer.features.highest < commands::kFloorLevel) {
    refuse(link, std::string(kOtherGroupTooOld));
    return true;
  }
  if (link.dialled_node < kShardDialBase && peer.group.value != kShardLinkPurpose && !link.between_shards) return false;
  // One of the two nodes has no group yet. The node that dialled tries again.
  const LinkId id = link.id;
  host_.close_link(id);
  link_down(id, false);
  return true;
}

// Nodes of different groups may have the same id, so the proof also covers the sender's group and its role in the
// handshake. Without the role, a node's proof could be replayed to that node on a second connection.
std::string Peers::shard_proof(const PeerLink& link, bool own) const {
  std::string text = "redraft-shard-1";
  text += own ? link.peer_nonce + link.nonce : link.nonce + link.peer_nonce;
  text += own == (link.dialled_node != 0) ? 'D' : 'A';
  append_little<std::uint64_t>(text, own ? identity_.node_id : link.peer.node.value);
  text += own ? cluster_hex(identity_) : link.peer.cluster_id;
  return sign(text);
}

void Peers::shard_link_ready(PeerLink& link) {
  if (link.dialled_node >= kContactBase && link.dialled_node < kShardDialBase) return channel_.contact_ready(link);
  shard_links_.link_ready(link, link.peer.cluster_id == cluster_hex(identity_));
}

}  // namespace redraft::replica
