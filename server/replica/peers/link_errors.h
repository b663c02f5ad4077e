#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "server/replica/host.h"
#include "server/replica/peers/link_table.h"

namespace redraft::replica {

// Formats a peer port's address as host:port, with brackets around an IPv6 address.
[[nodiscard]] std::string to_text(const PeerAddress& address);

// Logs why links fail, and remembers the last error of each node. A peer is dialled twice a second, so each distinct
// error is reported only once.
class LinkErrors {
 public:
  explicit LinkErrors(Host& host) : host_(host) {}

  // Logs why this node is closing `link`. `joining` means that this node has no id yet, and `has_cluster` that it is a
  // member of a cluster.
  void refused(const PeerLink& link, const std::string& reason, bool joining, bool has_cluster);
  // A connection attempt has failed. `address` may be null.
  void unreachable(std::uint64_t node, const PeerAddress* address, const std::string& reason);
  // Records an error that the caller logs itself.
  void already_logged(std::uint64_t node, const std::string& reason) { errors_[node] = {reason, {reason}}; }
  void reached(std::uint64_t node) { errors_.erase(node); }
  [[nodiscard]] std::string last_error(std::uint64_t node) const;

 private:
  struct Errors {
    std::string last;
    std::vector<std::string> logged;
  };

  Host& host_;
  std::map<std::uint64_t, Errors> errors_;  // each node's errors since it was last reached, by node id
  std::set<std::string> logged_refusals_;
};

}  // namespace redraft::replica
