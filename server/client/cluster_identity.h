#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "server/http/info.h"

namespace redraft::client {

// The groups of one cluster, as the INFO of one of its nodes describes them. A tool that follows addresses from that
// node checks each further node against it. The fields that it uses are in all releases.
class ClusterIdentity {
 public:
  static constexpr std::uint64_t kAnyShard = 0;
  static constexpr std::uint64_t kSameGroup = ~std::uint64_t{0};  // as the node that this identity is from

  // Needs the sections `replication`, `raft` and `shards`. Without them, the result is not `known`.
  explicit ClusterIdentity(const http::Info& info);

  [[nodiscard]] bool known() const { return !group_.empty(); }
  // Returns true if `node` is in the group that this cluster has as that shard.
  [[nodiscard]] bool contains(const ClusterIdentity& node, std::uint64_t shard) const;

 private:
  std::string group_;
  std::uint64_t shard_ = 0;
  std::map<std::uint64_t, std::vector<std::string>> names_;  // of each shard's nodes; derived from its group's id
};

}  // namespace redraft::client
