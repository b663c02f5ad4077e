#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/client/blocking_client.h"

namespace redraft::client {

// The groups of one cluster, as the INFO of one of its nodes describes them. A tool that follows addresses from that
// node checks each further node against it. The fields that it uses are in all releases.
class ClusterIdentity {
 public:
  static constexpr std::uint64_t kAnyShard = 0;
  static constexpr std::uint64_t kSameGroup = ~std::uint64_t{0};  // as the node that this identity is from

  // Takes the text of INFO with the sections `replication`, `raft` and `shards`.
  explicit ClusterIdentity(std::string_view info);
  // Asks the server. If it refuses INFO or is no redraft node, the result is not `known`.
  [[nodiscard]] static Result<ClusterIdentity> ask(BlockingClient& client);

  [[nodiscard]] bool known() const { return !group_.empty(); }
  // Returns true if `node` is in the group that this cluster has as that shard.
  [[nodiscard]] bool contains(const ClusterIdentity& node, std::uint64_t shard) const;

 private:
  std::string group_;
  std::uint64_t shard_ = 0;
  std::map<std::uint64_t, std::set<std::string>> names_;  // of each shard's nodes, which derive from its group's id
};

}  // namespace redraft::client
