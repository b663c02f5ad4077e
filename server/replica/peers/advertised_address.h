#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "raft/configuration.h"
#include "server/replica/host.h"
#include "server/replica/peers/link_table.h"
#include "server/replica/peers/member_address.h"

namespace redraft::replica {

// The address that this node advertises in its handshakes. It starts as the configured address, and changes if the
// settings name no host or if the other members cannot reach the node there.
class AdvertisedAddress {
 public:
  AdvertisedAddress(Host& host, const Settings& settings) : host_(host), settings_(settings) {}

  [[nodiscard]] const MemberAddress& get() const { return current_; }
  [[nodiscard]] bool is(const PeerAddress& address) const {
    return address.host == current_.host && address.peer_port == current_.peer_port;
  }

  // Sets the configured address. `guessed` means that no setting names the host. An address learned at run time is kept
  // until `address` changes.
  void configure(const MemberAddress& address, bool guessed);
  // Updates the advertised address from the local address of a new link. `self` is this node's entry in the Raft
  // configuration, or null.
  void link_opened(LinkId link, const raft::Member* self);
  // A member has reached this node at `host` with CLUSTER MEET.
  void invited_at(std::string_view host) {
    if (host_is_guessed_) current_.host = host;
  }
  // Switches to another address if no member connects to the current one, and returns true if it did.
  [[nodiscard]] bool switch_if_unreachable(const LinkTable& table, Time now);

 private:
  [[nodiscard]] bool is_fixed() const;

  Host& host_;
  const Settings& settings_;
  MemberAddress current_;
  MemberAddress configured_;
  bool host_is_guessed_ = false;
  std::string link_host_;  // the local address of the newest link
  std::uint64_t switched_us_ = 0;
};

}  // namespace redraft::replica
