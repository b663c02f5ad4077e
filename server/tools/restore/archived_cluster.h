#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/tools/restore/archived_node.h"
#include "server/tools/restore/instant_search.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

// The archive folders of one cluster.
struct ArchivedCluster {
  std::vector<std::unique_ptr<ArchivedNode>> nodes;  // also those of other clusters
  std::string id;                                    // in hex
  ArchivesByShard shards;                            // a cluster without shards has the shard 0
  std::vector<std::string> unusable;                 // says why a folder could not be assigned to any cluster
  std::vector<std::string> notes;                    // name the clusters that were passed over

  // Fails with kInvalid if the paths have the folders of several clusters, unless `options` chooses one, or one has
  // replaced the others by a restore or a recovery.
  [[nodiscard]] static Result<ArchivedCluster> find(FileSystem& files, const SourceOptions& options);

  // Returns the shard's number if the folders are those of only one of several shards, and otherwise 0.
  [[nodiscard]] store::ShardId lone_shard() const;
  // Returns the folder of a shard from which to restore it alone.
  [[nodiscard]] Result<const ArchivedNode*> folder_for(FileSystem& files, store::ShardId shard,
                                                       const replica::RestoreTarget& target) const;
};

// Waits until the running nodes that archive below `paths` have archived this time, unless it is in the future.
void wait_until_archived(FileSystem& files, const std::vector<std::string>& paths, std::uint64_t time_ms);

// Returns the folder in `path` that has the newest log of one group.
[[nodiscard]] Result<std::string> find_archive_to_list(FileSystem& files, const std::string& path);

}  // namespace redraft::tools
