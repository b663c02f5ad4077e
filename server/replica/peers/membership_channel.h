#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/handshake.h"
#include "raft/membership.h"
#include "server/replica/cluster_id.h"
#include "server/replica/peers/address_book.h"
#include "server/replica/peers/advertised_address.h"
#include "server/replica/peers/link_table.h"
#include "wal/data_directory.h"

namespace redraft::replica {

// A member's answer to a node that asks to join.
struct JoinAnswer {
  enum class Kind : std::uint8_t {
    kWelcome = 1,    // the addition is committed, and the node takes `node` and `cluster` as its identity
    kElsewhere = 2,  // ask the leader, whose address is in `text`
    kLater = 3,      // there is no leader, or another change is in progress: ask again
    kRefused = 4,    // `text` gives the reason
  };
  Kind kind = Kind::kLater;
  std::uint64_t node = 0;
  ClusterId cluster{};
  std::string text;
};

// A request made by CLUSTER FORGET, PROMOTE or DEMOTE. All listed nodes are changed in one configuration change.
struct ChangeRequest {
  raft::MemberChangeKind kind = raft::MemberChangeKind::kRemove;
  bool force = false;
  std::vector<std::uint64_t> nodes;
};

// Sends and receives the frames for joining a cluster and for membership changes. It also owns the links to contacts,
// which are nodes of which only the address is known. The class Membership makes the decisions.
class MembershipChannel {
 public:
  // Every peer named in these calls has proven that it knows the cluster secret.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void contact_ready(std::uint64_t contact, const raft::Handshake& peer) = 0;
    // `rejected` means that this node has refused the contact's handshake or frames, so that retrying will not help.
    virtual void contact_lost(std::uint64_t contact, const std::string& reason, bool rejected) = 0;
    virtual void join_asked(LinkId link, const raft::Handshake& joiner) = 0;
    virtual void join_answered(std::uint64_t contact, const JoinAnswer& answer) = 0;
    // The member at `address` invites this node to join.
    virtual void invited(const std::string& address) = 0;
    virtual void refused(Refusal why, const std::string& sentence) = 0;
    virtual void change_asked(std::uint64_t from, std::uint64_t request, ChangeRequest change) = 0;
    virtual void change_refused(std::uint64_t request, const std::string& error) = 0;
  };

  MembershipChannel(const wal::Identity& identity, LinkTable& table, AdvertisedAddress& own, AddressBook& addresses)
      : identity_(identity), table_(table), own_(own), addresses_(addresses) {}
  // Call it before the first link comes up.
  void set_listener(Listener& listener) { listener_ = &listener; }

  // Dials `address` until `drop_contact`, and returns the number that identifies the contact.
  [[nodiscard]] std::uint64_t dial_contact(const MemberAddress& address);
  void drop_contact(std::uint64_t number);

  // Each of the following functions sends one frame, and returns false if there is no link for it.
  bool ask_to_join(std::uint64_t number);
  bool invite(std::uint64_t number);
  bool answer_join(LinkId link, const JoinAnswer& answer);
  bool ask_change(std::uint64_t leader, std::uint64_t request, const ChangeRequest& change);
  bool refuse_change(std::uint64_t node, std::uint64_t request, const std::string& error);

  // ---- Events that Peers passes on
  void contact_ready(const PeerLink& link);
  // Tells the listener that the link to contact `number` has closed. Does nothing if `number` is not a contact.
  void contact_closed(std::uint64_t number, const std::string& reason, bool rejected);
  // Tells the listener that contact `number` could not be dialled. Returns false if `number` is not a contact.
  bool dial_failed(std::uint64_t number, const std::string& reason);
  // Handles a membership frame, which may close `link`. Returns false if `kind` is not a membership frame.
  bool receive(PeerLink& link, char kind, std::string_view body);

 private:
  struct Contact {
    MemberAddress address;
    std::optional<LinkId> link;  // set once the contact is authenticated
  };

  [[nodiscard]] bool has_cluster() const { return identity_.cluster_id != ClusterId{}; }
  void receive_join_answer(std::uint64_t contact, std::string_view body);
  void receive_change(std::uint64_t from, std::string_view body);

  const wal::Identity& identity_;
  LinkTable& table_;
  AdvertisedAddress& own_;
  AddressBook& addresses_;
  Listener* listener_ = nullptr;
  std::map<std::uint64_t, Contact> contacts_;
  std::uint64_t next_contact_ = kContactBase;
};

}  // namespace redraft::replica
