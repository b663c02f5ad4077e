#include "server/client/cluster_identity.h"

#include <algorithm>

#include "resp/number.h"
#include "server/http/shards.h"

namespace redraft::client {

ClusterIdentity::ClusterIdentity(const http::Info& info)
    : shard_(resp::parse_uint64(info.text("shard_id")).value_or(0)) {
  // A node that has no members yet has no group either.
  if (!info.text("raft_node0").empty()) group_ = info.text("master_replid");
  for (http::Shard& shard : http::shards_of(info)) names_[shard.id] = std::move(shard.names);
}

bool ClusterIdentity::contains(const ClusterIdentity& node, std::uint64_t shard) const {
  if (node.group_ == group_) return shard == kAnyShard || shard == kSameGroup || shard == shard_;
  const auto listed = names_.find(node.shard_);
  const auto members = node.names_.find(node.shard_);
  if ((shard != kAnyShard && shard != node.shard_) || listed == names_.end() || members == node.names_.end())
    return false;
  return std::ranges::find_first_of(listed->second, members->second) != listed->second.end();
}

}  // namespace redraft::client
