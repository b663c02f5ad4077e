#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "server/admin/endpoint.h"
#include "server/http/shards.h"
#include "server/store/slot_set.h"

namespace redraft::admin {

// One Raft group of a running cluster.
struct Shard {
  http::Shard summary;      // its id is 0 if the cluster is not sharded
  Result<Cluster> cluster;  // an error if no member answers

  [[nodiscard]] bool has_leader() const { return cluster && cluster->leader() != nullptr; }
  [[nodiscard]] std::span<const Node> nodes() const { return cluster ? cluster->nodes() : std::span<const Node>(); }
  // Returns " of shard 1", or an empty string if the cluster is not sharded.
  [[nodiscard]] std::string suffix() const { return summary.id == 0 ? "" : " of shard " + std::to_string(summary.id); }
  [[nodiscard]] std::string name_of(const Node& node) const { return node.name() + suffix(); }
};

// Queries all nodes of all shards, starting from the node that the common options name. A cluster that is not sharded
// yields one element. Fails only if that first node cannot be queried.
[[nodiscard]] Result<std::vector<Shard>> open_shards(const Arguments& arguments);
[[nodiscard]] Result<std::vector<Shard>> open_shards(const Endpoint& endpoint);
// Opens the shard that --shard names, or else the one with a member whose address is among `nodes`, or else that of the
// node that the common options name.
[[nodiscard]] Result<Cluster> open_chosen_shard(const Arguments& arguments, const std::vector<std::string>& nodes = {});
// Returns the slots of each of `shards` according to `contact`. The entry 0 has those that none of them owns.
[[nodiscard]] Result<std::map<std::uint64_t, store::SlotSet>> slots_by_shard(Cluster& contact,
                                                                             const std::vector<Shard>& shards);
// Fails if `shards` come from a group that is no longer connected to its cluster, and so may lack the other shards.
[[nodiscard]] Status check_knows_cluster(const std::vector<Shard>& shards);
// Returns an error that lists the shards if none has the number `id`.
[[nodiscard]] Result<http::Shard> find_shard(const std::vector<http::Shard>& shards, std::string_view id);

[[nodiscard]] inline bool is_sharded(const std::vector<Shard>& shards) {
  return shards.front().summary.id != 0;
}
[[nodiscard]] std::vector<http::Shard> summaries_of(const std::vector<Shard>& shards);
[[nodiscard]] std::string shard_table(const std::vector<Shard>& shards);
// Adds the member "shards", which is empty if the cluster is not sharded.
void add_shards_json(const std::vector<Shard>& shards, Json& json);

}  // namespace redraft::admin
