#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/round_trips.h"
#include "raft/handshake.h"
#include "server/replica/host.h"
#include "server/replica/peers/peer_status.h"

namespace redraft::replica {

// A contact is a node of which only the address is known. Contacts are dialled under numbers that start at this value,
// in place of node ids.
inline constexpr std::uint64_t kContactBase = std::uint64_t{1} << 63U;

// The code with which an authenticated peer is told why its link is closed.
enum class Refusal : std::uint8_t {
  kOther = 0,
  kRemoved = 1,   // the peer's removal from the cluster is committed
  kNoMember = 2,  // the peer's data directory belongs to no member, so the peer may join as a new member
};

// One connection to another node.
struct PeerLink {
  LinkId id;
  Lane lane = Lane::kControl;
  std::uint64_t dialled_node = 0;  // 0 for an incoming connection
  std::uint64_t node = 0;          // the peer's id, once it is authenticated
  std::uint64_t since_us = 0;
  std::uint64_t heard_us = 0;   // when the last frame arrived
  bool ready = false;           // the peer is authenticated and belongs to this node's cluster
  bool proven = false;          // the peer has proven that it knows the cluster secret
  bool refused = false;         // the peer has sent a refusal
  bool between_shards = false;  // the link belongs to ShardLinks, and is never `ready`
  std::string nonce;
  std::string peer_nonce;
  std::string peer_proof;  // the newest one; a proven link ends when no accepted secret has signed it
  raft::Handshake peer;
};

// Another node's state, as reported in its handshakes and status frames.
struct Peer {
  std::optional<LinkId> control;  // the outgoing control link; a node sends only on links that it has dialled
  std::optional<LinkId> bulk;
  bool was_ready = false;  // Listener::peer_ready was called for this peer, and peer_refused has not been since
  std::uint64_t since_ms = 0;
  PeerStatus status;
  std::uint64_t status_us = 0;  // when `status` arrived
  RoundTrips round_trips;
  raft::Incarnation incarnation;  // 0 before the first handshake
  std::uint64_t boot = 0;         // the highest boot number seen with `incarnation`
  std::uint32_t features = 0;     // the highest feature level that the peer supports
  std::string cluster_id;
  std::string address;
  std::string hostname;
  std::string seen_at;  // the host from which the peer last connected
};

// The tables of open links and known peers. The class Peers maintains both, and its helper classes read them.
class LinkTable {
 public:
  explicit LinkTable(Host& host) : host_(host) {}

  // `find` and `peer` return null if there is no such link or peer.
  [[nodiscard]] PeerLink* find(LinkId id);
  [[nodiscard]] const Peer* peer(std::uint64_t node) const;
  // Returns the outgoing link to `node` if its handshake is complete.
  [[nodiscard]] PeerLink* sending_link(std::uint64_t node, Lane lane);
  [[nodiscard]] bool has_control_link(std::uint64_t node) const;
  // Returns a copy of the links' ids, for loops that close links.
  [[nodiscard]] std::vector<LinkId> ids() const;

  // `send` and `send_to` queue a frame that has no separate payload. They return false if there is no link for it.
  bool send(LinkId link, char kind, std::string_view body);
  bool send_to(std::uint64_t node, char kind, std::string_view body);

  std::map<std::uint64_t, PeerLink> links;  // by LinkId
  std::map<std::uint64_t, Peer> peers;      // by node id

 private:
  Host& host_;
};

}  // namespace redraft::replica
