#include "server/replica/peers/admission.h"

#include <fmt/core.h>

#include "base/hex.h"
#include "base/planted.h"
#include "server/replica/cluster_id.h"
#include "server/replica/peers/peer_frames.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kCopiesMax = 16;
// All frames that a process sent before it exited are assumed to arrive within this time.
constexpr std::uint64_t kFramesInFlight_us = 200'000;

}  // namespace

std::string cluster_hex(const wal::Identity& identity) {
  return identity.cluster_id != ClusterId{} ? to_hex(identity.cluster_id) : std::string();
}

std::string Admission::check_handshake(const raft::Handshake& peer) const {
  const std::string cluster = cluster_hex(identity_);
  if (peer.protocol.lowest > 1 || peer.protocol.highest < 1) return "uses an incompatible version of the peer protocol";
  // An emptied node knows this one only by its id in initial-cluster, which it has given up if it has joined again.
  const bool expects_claimed = peer.cluster_id.empty() && peer.expected_peer.value == identity_.claimed_node;
  if (peer.expected_peer.value != 0 && peer.expected_peer.value != identity_.node_id && !expects_claimed) {
    return fmt::format("expects node {} at this node's address", peer.expected_peer.value);
  }
  if (peer.node.value == 0 && cluster.empty()) return "wants to join, but this node is not in a cluster yet";
  if (!cluster.empty() && !peer.cluster_id.empty() && peer.cluster_id != cluster) {
    return fmt::format("belongs to cluster {}, but this node belongs to cluster {}", peer.cluster_id, cluster);
  }
  if (peer.node.value == identity_.node_id) return "has the same node id as this node";
  if (peer.nonce.size() != kNonceSize) return "sent a handshake with a nonce of the wrong size";
  return {};
}

// An id above all that this node knows may belong to a member that was added by an entry that this node lacks. A lower
// id that is not in the committed configuration has been removed, because ids are never reused (pitfalls D4, D10).
std::optional<Admission::Rejection> Admission::check_membership(const raft::Handshake& peer) const {
  if (configuration_.empty() || peer.node.value == 0) return std::nullopt;
  const raft::Member* member = configuration_.find(peer.node);
  if (member == nullptr) member = committed_.find(peer.node);
  if (member != nullptr) {
    if (member->incarnation == peer.incarnation || planted::is(planted::Bug::kIncarnationUnchecked))
      return std::nullopt;
    return Rejection{peer.cluster_id.empty() ? Refusal::kNoMember : Refusal::kOther,
                     "has a different data directory than the member with that id: it was wiped or replaced, so the "
                     "node must join as a new member"};
  }
  if (peer.cluster_id.empty())
    return Rejection{Refusal::kNoMember, "is not a member of this cluster, and must join it first"};
  if (peer.node > committed_.highest_id()) return std::nullopt;
  return Rejection{Refusal::kRemoved, "was removed from this cluster"};
}

std::string Admission::check_level(const raft::Handshake& peer) const {
  if (peer.features.highest < required_level_) {
    return fmt::format("must be upgraded: its release has feature level {}, and level {} is required",
                       peer.features.highest, required_level_);
  }
  if (peer.features.lowest <= commands::kNewestLevel) return {};
  return fmt::format("requires feature level {}, so this node must be upgraded", peer.features.lowest);
}

// Returns the link of another process that claims to be the same member, or null.
const PeerLink* Admission::duplicate_of(const PeerLink& link) const {
  const std::string host = host_.remote_host(link.id);
  for (const auto& [id, other] : table_.links) {
    if (!other.ready || other.dialled_node != 0 || other.lane != Lane::kControl || id == link.id.value) continue;
    if (other.peer.node != link.peer.node || other.peer.incarnation != link.peer.incarnation) continue;
    // A link that its peer has just reset has no remote host any more.
    const std::string other_host = host_.remote_host(other.id);
    const bool is_other_host = !host.empty() && !other_host.empty() && other_host != host;
    const bool elsewhere = other.peer.address != link.peer.address || is_other_host;
    if (other.peer.boot != link.peer.boot || (link.dialled_node == 0 && elsewhere)) return &other;
  }
  return nullptr;
}

// If two processes claim to be the same member, the one that connected first is kept as long as its link is open. The
// first process is sent a warning, which breaks its link if it no longer exists. A node that restarts after a machine
// crash is therefore admitted at its second attempt.
std::string Admission::check_duplicate(const PeerLink& link) {
  const Peer* known = table_.peer(link.peer.node.value);
  if (known == nullptr || known->incarnation != link.peer.incarnation) return {};
  if (link.peer.boot < known->boot) {
    return fmt::format("has boot number {}, but {} was already seen: its data directory is an old copy", link.peer.boot,
                       known->boot);
  }
  std::map<std::string, Copy>& copies = copies_[link.peer.node.value];
  const std::string process =
      fmt::format("{} ({}, boot {})", link.peer.address, host_.remote_host(link.id), link.peer.boot);
  const PeerLink* other = duplicate_of(link);
  if (other == nullptr) {
    const auto copy = copies.find(process);
    if (copy != copies.end() && copy->second.confirmed) {
      return "was started while another process was running with a copy of its data directory. To replace that "
             "process, restart this one";
    }
    return {};
  }
  std::string warning(1, static_cast<char>(Refusal::kOther));
  warning += fmt::format(
      "node {} was also started at {}: one data directory is a copy of the other. That second process is refused",
      link.peer.node.value, process);
  table_.send(other->id, kRefusal, warning);
  if (copies.size() >= kCopiesMax) copies.clear();
  Copy& copy = copies.try_emplace(process, Copy{.refused_us = link.since_us}).first->second;
  copy.confirmed = copy.confirmed || other->heard_us >= copy.refused_us + kFramesInFlight_us;
  return fmt::format("is already running at {}: one data directory is a copy of the other", other->peer.address);
}

}  // namespace redraft::replica
