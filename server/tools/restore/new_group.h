#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/new_cluster.h"
#include "server/replica/state/shards/map_records.h"
#include "server/replica/state/shards/shard_steps.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

// The commands that follow a shard's restored log, and make its group a shard of a new cluster.
struct ShardEpilogue {
  std::uint64_t cluster = 0;  // the new cluster's id, by which its shards recognize each other
  std::map<store::ShardId, store::SlotSet> slots = {};     // of all shards
  std::uint8_t level = 0;                                  // the feature level of the restored log's last entry
  std::vector<replica::ShardStep> unlocks = {};            // the committed parts that the shard has yet to run
  std::optional<replica::ClusterRecord> old_cluster = {};  // as known to all shards together
};

// The data of a new group.
struct GroupSource {
  std::string group;                                                         // that had the data, in hex
  std::uint64_t time_ms = 0;                                                 // at which it had this state
  std::function<Result<replica::RestoredPoint>(replica::NewCluster&)> fill;  // adds a snapshot and entries
};

// Creates the data directory of a new group's only node. `epilogue` is null for a cluster without shards, and for the
// copy of one shard.
[[nodiscard]] Result<RestoreSummary> create_group(FileSystem& files, const RestoreDestination& to,
                                                  const GroupSource& source, const ShardEpilogue* epilogue = nullptr);

// Returns the sentences with which a plan lists these users.
[[nodiscard]] std::string restored_users_text(std::span<const std::string> users);

// Returns the error for a plan from a source that has only this one of several shards.
[[nodiscard]] Error lone_shard_error(const std::string& source, store::ShardId shard);
// Returns the error for a shard that is not among those of the plan.
[[nodiscard]] Error unknown_shard_error(const RestorePlan& plan, store::ShardId shard);
// Returns the shards' numbers, as in "1, 2, 4".
[[nodiscard]] std::string shard_numbers(const RestorePlan& plan);

}  // namespace redraft::tools
