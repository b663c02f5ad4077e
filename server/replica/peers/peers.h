#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "raft/membership.h"
#include "raft/message.h"
#include "raft/output.h"
#include "raft/types.h"
#include "raft/wire.h"
#include "server/replica/cluster_id.h"
#include "server/replica/host.h"
#include "server/replica/peers/address_book.h"
#include "server/replica/peers/admission.h"
#include "server/replica/peers/advertised_address.h"
#include "server/replica/peers/bootstrap.h"
#include "server/replica/peers/fence.h"
#include "server/replica/peers/link_errors.h"
#include "server/replica/peers/link_table.h"
#include "server/replica/peers/member_address.h"
#include "server/replica/peers/membership_channel.h"
#include "server/replica/peers/mismatches.h"
#include "server/replica/peers/path_monitor.h"
#include "server/replica/peers/peer_status.h"
#include "server/replica/peers/shard_links.h"
#include "server/replica/settings/settings.h"
#include "wal/data_directory.h"

namespace redraft::replica {

// The links to the other nodes. Each link begins with a handshake that exchanges identities and proves knowledge of the
// cluster secret. It then carries Raft messages, snapshot chunks, status frames and published messages. A peer that
// sends any of these before it is authenticated is disconnected (architecture, section 3, "Identity").
class Peers {
 public:
  // Receives the events of the peer links: completed handshakes, lost links and incoming frames.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void peer_message(raft::Envelope envelope) = 0;
    virtual void peer_ready(std::uint64_t node) = 0;    // the handshake on the control link is complete
    virtual void peer_lost(std::uint64_t node) = 0;     // the control link has closed
    virtual void peer_refused(std::uint64_t node) = 0;  // a lost peer's address now refuses connections
    virtual void peer_status(std::uint64_t node, const PeerStatus& status) = 0;
    // Called when this node, which had no cluster, learns the id of its cluster. The id must be made durable before
    // Raft starts. `configuration` is the first configuration on the bootstrapping node, and empty on all others.
    virtual void cluster_agreed(const ClusterId& cluster, const raft::Configuration& configuration) = 0;
    virtual void bulk_frame(std::uint64_t from, SharedBytes frame) = 0;
    virtual void transfer_asked(std::uint64_t to_node) = 0;
    virtual void drain_asked(bool /*drained*/) {}
    virtual void settings_forwarded(SharedBytes command) = 0;
    virtual void audit_reported(std::uint64_t node, std::uint64_t index, std::string digest) = 0;
    virtual void halt_reported(std::uint64_t /*node*/, std::string_view /*report*/) {}
    virtual void poison_reads_reported(std::uint64_t /*node*/, std::string_view /*reads*/) {}
    // `relay_ready` is called when the bulk link to `node` is ready to carry published messages. `relay_frame` delivers
    // a frame of messages that were published on node `from` (relay.h).
    virtual void relay_ready(std::uint64_t node) = 0;
    virtual void relay_frame(std::uint64_t from, std::uint64_t boot, SharedBytes frame) = 0;
  };

  Peers(Host& host, const Settings& settings, Listener& listener);
  ~Peers();

  // Sets this node's identity from the data directory. Call it before any link comes up, and again after joining a
  // cluster.
  void set_identity(const wal::Identity& identity);
  // Closes all links and forgets the members. No link is accepted until `set_identity` names this node's next group.
  void leave_group();
  // Sets the address that this node advertises in handshakes. `guessed` means that no setting names the host, so the
  // local address of a link may replace it.
  void set_own_address(const MemberAddress& address, bool guessed) { own_address_.configure(address, guessed); }
  [[nodiscard]] const MemberAddress& own_address() const { return own_address_.get(); }
  // Sends this node's address and hostname to all peers. Call it when either has changed.
  void announce();
  // Sets the members to keep links to. Call it with each new configuration, or with the initial members if this node
  // has no cluster yet.
  void set_members(std::span<const PeerAddress> members) { addresses_.set_members(members, identity_.node_id); }
  // Dials every peer that has connected to this node and that the members do not list at the address it announces.
  void adopt_connected_peers();
  // Sets the Raft configuration against which peers are checked. Members that have no cluster yet are sent the cluster
  // id. `committed` is the newest configuration known to be committed, which shows who has been removed.
  void set_configuration(const raft::Configuration& configuration, const raft::Configuration& committed);
  // Updates the keepalives that the host may send. Call it when this node's role, the term or the leader changes.
  void set_leader_status(const raft::LeaderStatus& status);

  void link_up(LinkId link, std::uint64_t dialled_node, Lane lane, Time now);
  void link_input(LinkId link, SharedBytes frame, Time now);
  void link_down(LinkId link, bool garbled);
  void dial_failed(std::uint64_t node, Lane lane, bool refused);

  // The `send` functions queue a frame. They return false if no link to the node has completed its handshake.
  bool send(const raft::Envelope& envelope);
  bool send_bulk(std::uint64_t to, std::string header, SharedBytes bytes);
  bool send_relay(std::uint64_t to, const std::string& header, const SharedBytes& bytes);
  void send_status(const PeerStatus& status);
  bool send_status_to(std::uint64_t node, const PeerStatus& status);
  // Closes the links whose peer has not authenticated in time: the peer's machine may have lost the connection, and no
  // traffic would reveal that. Call it at least once a second.
  void advance(Time now);
  // Asks the leader to transfer leadership to `to_node`.
  bool ask_transfer(std::uint64_t leader, std::uint64_t to_node);
  // Asks a member to be drained, or no longer. Returns false if it is unreachable.
  bool ask_drain(std::uint64_t node, bool drained);

  // Forwards a follower's CONFIG SET of cluster-wide settings to the leader. `command` is encoded as in a log entry.
  bool forward(std::uint64_t leader, const std::string& command);
  // Sends the leader this node's digest of the data that the audit entry at `index` asks to compare.
  bool report_audit(std::uint64_t leader, std::uint64_t index, std::string_view digest);
  // Sends a HaltReport to `node`, if there is a link to it.
  void send_halt_report(std::uint64_t node, std::string_view report);
  // The same for the list of PoisonReads.
  void send_poison_reads(std::uint64_t node, std::string_view reads);
  // The same for a report of IdentityCheck, which receives those of the other members.
  void send_identity_report(std::uint64_t node, std::string_view report);
  void on_identity_report(std::function<void(std::string_view)> receive) { identity_reported_ = std::move(receive); }
  // How this node's group stands to another group, which is named by its id in hex (state/shards/replaced_groups.h).
  enum class Relation : std::uint8_t { kUnrelated, kAboutToReplace, kMayHaveReplaced, kHasReplaced };
  void set_relations(std::function<Relation(std::string_view)> relation_to) { relation_to_ = std::move(relation_to); }

  [[nodiscard]] Bootstrap& bootstrap() { return bootstrap_; }
  [[nodiscard]] Fence& fence() { return fence_; }
  [[nodiscard]] Mismatches& mismatches() { return mismatches_; }
  [[nodiscard]] PathMonitor& paths() { return paths_; }
  [[nodiscard]] MembershipChannel& membership_channel() { return channel_; }
  [[nodiscard]] ShardLinks& shard_links() { return shard_links_; }
  // What a node's last handshake announced: its incarnation, address and hostname.
  struct Announcement {
    raft::Incarnation incarnation;
    std::string address;
    std::string hostname;
  };
  [[nodiscard]] std::optional<Announcement> announced(std::uint64_t node) const;

  // Returns the highest feature level that all members support, or 0 unless each has sent a handshake to this process.
  [[nodiscard]] std::uint32_t supported_level() const;
  // Refuses the nodes whose release lacks this feature level, also on the links that are open.
  void require_level(std::uint8_t level);

  struct View {
    bool up = false;
    std::uint64_t since_ms = 0;
    std::uint64_t unsent_bytes = 0;
    PeerStatus status;                         // the peer's newest status; all zeros until one arrives
    std::uint64_t round_trip_us = 0;           // includes the delay in both nodes' event loops
    std::uint64_t shortest_round_trip_us = 0;  // the recent minimum, which estimates the delay of the network alone
    std::uint32_t features = 0;                // the peer's highest feature level; 0 before its first handshake
    std::uint64_t status_us = 0;               // when `status` arrived
  };
  [[nodiscard]] View view(std::uint64_t node) const;
  // Returns true if an open link has brought a frame from this member at that time or later.
  [[nodiscard]] bool has_heard_from(std::uint64_t node, std::uint64_t since_us) const;
  // Returns the port at which clients reach `node` by TLS, or 0 if it has none or has not reported it yet.
  [[nodiscard]] std::uint16_t tls_port_of(std::uint64_t node) const;
  // Returns the number of unsent bytes on the bulk link to `node`, by which senders limit how much they queue.
  [[nodiscard]] std::size_t unsent_bulk(std::uint64_t node) const;
  [[nodiscard]] bool has_cluster() const;
  // Closes the links that only a removed cluster-secret has proven, and proves the present ones on all others.
  void secrets_changed();
  // Rebuilds the first Raft configuration, if this node bootstrapped the cluster and no member has ever had an entry.
  [[nodiscard]] std::optional<raft::Configuration> lost_configuration() const {
    return bootstrap_.lost_configuration();
  }
  // Describes which members the bootstrap of a new cluster waits for, and why. The result is empty if it waits for
  // none.
  [[nodiscard]] std::string missing() const { return bootstrap_.missing(); }

 private:
  [[nodiscard]] Frame frame_of(const raft::Envelope& envelope);
  void update_keepalives();
  void send_handshake(PeerLink& link, bool with_proof);
  void receive_frame(PeerLink& link, char kind, const SharedBytes& frame);
  void receive_hello(PeerLink& link, std::string_view bytes);
  [[nodiscard]] bool is_at_place_of_member(const PeerLink& link) const;
  void note_mismatch(const PeerLink& link, std::string_view reason);
  void receive_claim(const PeerLink& link, bool is_from_leader);
  void receive_proof(PeerLink& link, std::string_view bytes, Time now);
  void receive_cluster(PeerLink& link, std::string_view bytes);
  void receive_message(PeerLink& link, const SharedBytes& frame);
  void receive_status(const PeerLink& link, const PeerStatus& status);
  void become_ready(PeerLink& link, Time now);
  void offer_cluster(PeerLink& link);
  void log_refusal(const PeerLink& link, const std::string& reason);
  // Closes the link. The second form also sends the reason to the peer, which must be authenticated.
  void refuse(PeerLink& link, const std::string& reason, bool timed_out = false);
  void refuse(PeerLink& link, Refusal why, const std::string& reason);
  [[nodiscard]] std::string own_proof(const PeerLink& link) const;
  [[nodiscard]] bool is_proof_valid(const PeerLink& link) const;
  [[nodiscard]] std::string proof_of(const std::string& to_nonce, const std::string& from_nonce,
                                     std::uint64_t node) const;
  [[nodiscard]] std::string proof_of_replacement(const std::string& nonce, const std::string& replaced_group) const;
  [[nodiscard]] std::string sign(const std::string& text) const;

  // shard_handshake.cc
  [[nodiscard]] raft::GroupId link_purpose(const PeerLink& link) const;
  [[nodiscard]] bool receive_shard_hello(PeerLink& link);
  // Returns the proof that this node sends if `own` is true, and otherwise the one that it expects.
  [[nodiscard]] std::string shard_proof(const PeerLink& link, bool own) const;
  void shard_link_ready(PeerLink& link);

  Host& host_;
  const Settings& settings_;
  Listener& listener_;
  wal::Identity identity_;
  LinkTable table_{host_};
  AdvertisedAddress own_address_{host_, settings_};
  AddressBook addresses_{host_, settings_, table_, own_address_};
  Admission admission_{host_, identity_, table_};
  LinkErrors errors_{host_};
  Bootstrap bootstrap_{host_, settings_, identity_, table_, own_address_, addresses_, errors_};
  MembershipChannel channel_{identity_, table_, own_address_, addresses_};
  ShardLinks shard_links_{host_, addresses_};
  Fence fence_{host_, settings_};
  Mismatches mismatches_{host_};
  PathMonitor paths_{host_, table_};
  std::function<void(std::string_view)> identity_reported_;
  std::function<Relation(std::string_view)> relation_to_ = [](std::string_view) { return Relation::kUnrelated; };
  raft::LeaderStatus leader_status_{raft::Role::kFollower, {}, {}};
  raft::WireFrame frame_;  // reused by every send
};

}  // namespace redraft::replica
