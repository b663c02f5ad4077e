#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/replica/settings/settings.h"

namespace redraft::replica {

// A member's address, written "host:port@peer-port" as in Redis Cluster. An IPv6 host contains colons of its own.
struct MemberAddress {
  std::string host;
  std::uint16_t port = 0;
  std::uint16_t peer_port = 0;
  friend bool operator==(const MemberAddress&, const MemberAddress&) = default;
};
[[nodiscard]] std::optional<MemberAddress> parse_member_address(std::string_view text);
[[nodiscard]] std::string to_text(const MemberAddress& address);

// Returns the first address of `bind` that is not a loopback address, or else the first one. The result is empty if the
// node listens on all addresses.
[[nodiscard]] std::string bound_host(const Values& values);
[[nodiscard]] bool is_loopback_host(std::string_view host);
// Returns true if `host` is a hostname and not an IP address.
[[nodiscard]] bool is_hostname(std::string_view host);
// Returns a sentence to append to `reason` if nothing answers on a peer port that was probably derived from the client
// port. A node cannot ask for the right one, because it has no login for the other node's client port.
[[nodiscard]] std::string peer_port_hint(const MemberAddress& address, std::string_view reason);

}  // namespace redraft::replica
