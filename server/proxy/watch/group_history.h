#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/proxy_protocol/replies.h"

namespace redraft::proxy {

// The Raft groups that a standalone proxy knows as the shards of its cluster. No shard goes back to an earlier group of
// its lineage, whatever a node says (docs/internals/decisions/0036-standalone-proxy.md#successors). A group is named by
// its id in hex.
class GroupHistory {
 public:
  using Identities = std::vector<protocol::Identity>;

  enum class Standing : std::uint8_t {
    kCurrent,
    kSuccessor,  // a recovery or a restore has made it from the data of a known group, later than any known one
    kReplaced,   // a later group of its lineage is known, or the cluster has dropped its shard
    kUnrelated,
  };

  [[nodiscard]] Standing standing_of(std::string_view group) const;
  // Returns true if this is a shard of the known cluster with a higher number than any known one.
  [[nodiscard]] bool has_joined_since(const protocol::Identity& identity) const;
  // Returns the known group that has taken the place of this one in its shard.
  [[nodiscard]] std::optional<std::string> successor_of(std::string_view group) const;
  // Returns the list with the known successor in place of each replaced group.
  [[nodiscard]] Identities up_to_date(Identities identities) const;

  // Records the list of a node of the group that the proxy follows. While that group is the home shard, the
  // groups that it does not list count as dropped.
  void adopt(const Identities& identities, bool is_home);
  // Records only the successors in the list of a node of another shard.
  void learn_successors(const Identities& identities);
  // Records that the proxy has left this home group. It counts as dropped until the next home lists it as a shard.
  void leave_home(const std::string& group) { dropped_.insert(group); }

 private:
  std::map<std::uint32_t, protocol::Identity> shards_;  // by number, also those that have left the cluster
  std::set<std::string, std::less<>> dropped_;
};

}  // namespace redraft::proxy
