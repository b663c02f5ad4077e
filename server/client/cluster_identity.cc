#include "server/client/cluster_identity.h"

#include <algorithm>

#include "resp/number.h"
#include "server/client/errors.h"
#include "server/http/info.h"

namespace redraft::client {

ClusterIdentity::ClusterIdentity(std::string_view info)
    : shard_(resp::parse_uint64(http::Info(info).text("shard_id")).value_or(0)) {
  // A node that has no members yet has no group either.
  if (!http::Info(info).text("raft_node0").empty()) group_ = http::Info(info).text("master_replid");
  constexpr std::string_view kLine = "\nshard";
  constexpr std::string_view kLabel = ",names=";
  for (std::size_t at = info.find(kLine); at != std::string_view::npos; at = info.find(kLine)) {
    info.remove_prefix(at + kLine.size());
    const std::string_view line = info.substr(0, info.find('\r'));
    const std::optional<std::uint64_t> shard = resp::parse_uint64(line.substr(0, line.find(':')));
    if (!shard || line.find(kLabel) == std::string_view::npos) continue;
    std::string_view list = line.substr(line.find(kLabel) + kLabel.size());
    for (list = list.substr(0, list.find(',')); !list.empty();) {
      const std::string_view name = list.substr(0, list.find(';'));
      names_[*shard].emplace(name);
      list.remove_prefix(std::min(list.size(), name.size() + 1));
    }
  }
}

Result<ClusterIdentity> ClusterIdentity::ask(BlockingClient& client) {
  const Result<resp::Reply> reply = checked(client.call({"INFO", "persistence", "replication", "raft", "shards"}));
  if (!reply) return may_retry(reply.error()) ? Result<ClusterIdentity>(reply.error()) : ClusterIdentity("");
  if (http::Info(reply->text).text("loading") == "1") return Error{ErrorCode::kLoading, "the node is loading its data"};
  return ClusterIdentity(reply->text);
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
