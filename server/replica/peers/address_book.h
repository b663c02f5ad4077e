#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "server/replica/host.h"
#include "server/replica/peers/advertised_address.h"
#include "server/replica/peers/link_table.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// Decides which nodes the host dials, and at which address. A member may have several candidate addresses: from the
// Raft configuration, from initial-cluster, from its own handshake, or from another member. They are tried in turn.
class AddressBook {
 public:
  AddressBook(Host& host, const Settings& settings, LinkTable& table, const AdvertisedAddress& own)
      : host_(host), settings_(settings), table_(table), own_(own) {}

  // Sets the members to dial. `self` is this node's id, which is left out.
  void set_members(std::span<const PeerAddress> members, std::uint64_t self);
  // Forgets everything about the members, because this node moves to another group.
  void forget_members();
  // Returns the members other than this node.
  [[nodiscard]] const std::vector<PeerAddress>& members() const { return members_; }
  // Stops dialling the nodes that have been removed from `configuration`.
  void drop_removed(const raft::Configuration& configuration);
  // Notes the address that the peer of an incoming link advertises.
  void adopt(const PeerLink& link);
  void add_contact(std::uint64_t number, const MemberAddress& address);
  void remove_contact(std::uint64_t number);
  // Returns the address at which `node` is being dialled, or null.
  [[nodiscard]] const PeerAddress* dialled(std::uint64_t node) const;

  // The node was not reached at its current address, so the next `tick` tries another one.
  void dial_failed(std::uint64_t node) { failed_.insert(node); }
  void refused_by(std::uint64_t node);
  // Tries the next address of each unreachable member, and counts down the backoffs. Call it once a second.
  void tick();

  // Tells `node` and the other members each other's addresses. Call it when the control link to `node` is ready.
  void share_addresses(std::uint64_t node);
  void receive_address(std::string_view body);

 private:
  struct Backoff {
    std::uint32_t refusals = 0;  // how often the node has refused this one since a link to it last stayed up
    std::uint32_t seconds_left = 0;
  };

  [[nodiscard]] std::vector<PeerAddress> candidates_for(std::uint64_t node) const;
  void dial();
  void count_down_backoffs();
  void try_next_addresses();
  void send_address(std::uint64_t to, const PeerAddress& address);

  Host& host_;
  const Settings& settings_;
  LinkTable& table_;
  const AdvertisedAddress& own_;
  std::vector<PeerAddress> members_;
  // The following maps are keyed by node id, except that `contacts_` is keyed by contact number.
  std::map<std::uint64_t, PeerAddress> adopted_;  // advertised addresses that the configuration does not record
  std::map<std::uint64_t, PeerAddress> shared_;   // addresses at which other members reach the node
  std::map<std::uint64_t, PeerAddress> dialled_;  // the address that is currently dialled for each node
  std::map<std::uint64_t, MemberAddress> contacts_;
  std::map<std::uint64_t, Backoff> backoffs_;
  std::set<std::uint64_t> failed_;
};

}  // namespace redraft::replica
