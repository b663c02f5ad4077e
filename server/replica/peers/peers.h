#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/hex.h"
#include "raft/handshake.h"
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
#include "server/replica/peers/link_errors.h"
#include "server/replica/peers/link_table.h"
#include "server/replica/peers/member_address.h"
#include "server/replica/peers/membership_channel.h"
#include "server/replica/peers/peer_status.h"
#include "server/replica/settings.h"
#include "wal/data_directory.h"

namespace redraft::replica {

// The links to the other nodes. Each link begins with a handshake that exchanges identities and proves knowledge of the
// cluster secret. It then carries Raft messages, snapshot chunks, status frames and published messages. A peer that
// sends any of these before it is authenticated is disconnected (architecture, section 3, "Identity").
class Peers {
 public:
  // Who is told. Called from `link_*` only.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void peer_message(raft::Envelope envelope) = 0;
    virtual void peer_ready(std::uint64_t node) = 0;    // control lane, handshake done
    virtual void peer_lost(std::uint64_t node) = 0;     // control lane
    virtual void peer_refused(std::uint64_t node) = 0;  // lost, and nobody listens at its address any more
    virtual void peer_status(std::uint64_t node, const PeerStatus& status) = 0;
    // This directory has no cluster yet and belongs to this one from now on: to be made durable, then Raft starts. The
    // one node that founds it gets the first configuration too; for the others it is empty.
    virtual void cluster_agreed(const ClusterId& cluster, const raft::Configuration& configuration) = 0;
    virtual void bulk_frame(std::uint64_t from, SharedBytes frame) = 0;
    virtual void transfer_asked(std::uint64_t to_node) = 0;
    virtual void settings_forwarded(SharedBytes command) = 0;
    virtual void audit_reported(std::uint64_t node, std::uint64_t index, std::string digest) = 0;
    virtual void halt_reported(std::uint64_t /*node*/, std::string_view /*report*/) {}
    // The way to that node's subscribers is open (bulk lane, handshake done), and a frame of its publishers (relay.h).
    virtual void relay_ready(std::uint64_t node) = 0;
    virtual void relay_frame(std::uint64_t from, std::uint64_t boot, SharedBytes frame) = 0;
  };

  Peers(Host& host, const Settings& settings, Listener& listener);
  ~Peers();

  // From the data directory, before any link comes up; again when the directory has joined a cluster.
  void set_identity(const wal::Identity& identity);
  // Where this node can be reached, for handshakes. `guessed`: nothing names the host, so a link's own end may.
  void set_own_address(const MemberAddress& address, bool guessed) { own_address_.configure(address, guessed); }
  [[nodiscard]] const MemberAddress& own_address() const { return own_address_.get(); }
  // Tells all peers where this node is and how it is called: one of the two has changed.
  void announce();
  // Members to keep links to; called with each new configuration. For a directory without cluster, the initial members.
  void set_members(std::span<const PeerAddress> members) { addresses_.set_members(members, identity_.node_id); }
  // Dials every peer that has connected to this node and that the members do not list at the address it announces.
  void adopt_connected_peers();
  // Once Raft runs: which incarnations are its members, so that fresh ones among them are told the cluster's id.
  // `committed` is the newest that is known committed: who is missing there has been removed.
  void set_configuration(const raft::Configuration& configuration, const raft::Configuration& committed);
  // Role, term or leader have changed, and with them the keepalives that the host may send.
  void set_leader_status(const raft::LeaderStatus& status);

  void link_up(LinkId link, std::uint64_t dialled_node, Lane lane, Time now);
  void link_input(LinkId link, SharedBytes frame, Time now);
  void link_down(LinkId link, bool garbled);
  void dial_failed(std::uint64_t node, Lane lane, bool refused);

  // Queue a frame; false when there is no link that has shaken hands.
  bool send(const raft::Envelope& envelope);
  bool send_bulk(std::uint64_t to, std::string header, SharedBytes bytes);
  bool send_relay(std::uint64_t to, const std::string& header, const SharedBytes& bytes);
  void send_status(const PeerStatus& status);
  bool send_status_to(std::uint64_t node, const PeerStatus& status);
  // Links whose peer has not proven itself in time go: its machine may have lost the connection, and nothing is sent
  // that would tell. At least once a second.
  void advance(Time now);
  // Asks the leader to hand leadership to a node.
  bool ask_transfer(std::uint64_t leader, std::uint64_t to_node);

  // A follower's CONFIG SET of cluster-wide settings, encoded like a command of an entry.
  bool forward(std::uint64_t leader, const std::string& command);
  // What this node has in the range that the audit entry `index` named.
  bool report_audit(std::uint64_t leader, std::uint64_t index, std::string_view digest);
  // Sends nothing to a node whose release does not know the frame.
  void send_halt_report(std::uint64_t node, std::string_view report);

  [[nodiscard]] MembershipChannel& membership_channel() { return channel_; }
  // What a node's last handshake announced: its incarnation, address and hostname.
  struct Announcement {
    raft::Incarnation incarnation;
    std::string address;
    std::string hostname;
  };
  [[nodiscard]] std::optional<Announcement> announced(std::uint64_t node) const;

  // The highest level of features that every member has said it knows (commands/feature_level.h); `unheard` is taken
  // for those that have not spoken since this node's start.
  [[nodiscard]] std::uint32_t features(std::uint32_t unheard) const;

  struct View {
    bool up = false;
    std::uint64_t since_ms = 0;
    std::uint64_t unsent_bytes = 0;
    PeerStatus status;                // the last one; zeros before the first
    std::uint64_t round_trip_us = 0;  // from one turn of the loop to another
    std::uint32_t features = 0;       // the highest level that it knows; 0 before its first handshake
    std::uint64_t status_us = 0;      // when `status` arrived
  };
  [[nodiscard]] View view(std::uint64_t node) const;
  // Where clients reach that node by TLS; 0: nowhere, or it has not said.
  [[nodiscard]] std::uint16_t tls_port_of(std::uint64_t node) const;
  // Bulk bytes on the way to a peer: its budget.
  [[nodiscard]] std::size_t unsent_bulk(std::uint64_t node) const;
  [[nodiscard]] bool has_cluster() const;
  // The first configuration once more, if this node founded the cluster, none of the initial members has ever had an
  // entry.
  [[nodiscard]] std::optional<raft::Configuration> lost_configuration() const {
    return bootstrap_.lost_configuration();
  }
  // Which members a new cluster waits for, and why; empty once it is formed, and where there is nothing to tell.
  [[nodiscard]] std::string missing() const { return bootstrap_.missing(); }

 private:
  [[nodiscard]] Frame frame_of(const raft::Envelope& envelope);
  void update_keepalives();
  void send_handshake(PeerLink& link, bool with_proof);
  void receive_frame(PeerLink& link, char kind, const SharedBytes& frame);
  void receive_hello(PeerLink& link, std::string_view bytes);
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
  [[nodiscard]] std::string proof_of(const std::string& to_nonce, const std::string& from_nonce,
                                     std::uint64_t node) const;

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
  raft::LeaderStatus leader_status_{raft::Role::kFollower, {}, {}};
  raft::WireFrame frame_;  // reused by every send
};

}  // namespace redraft::replica
