#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/tools/restore/instant_search.h"
#include "server/tools/restore/new_group.h"

namespace redraft::tools {

// The shards of the cluster at one instant, each with the commands that end its unfinished attempts.
struct Settlement {
  std::map<store::ShardId, ShardEpilogue> shards;  // empty if the cluster had no shards yet
  std::vector<std::string> notes;                  // for the operator
};

// Completes the attempts that have committed, and aborts the others. Fails if a shard that had slots is missing, or if
// a slot would not have exactly one owner.
[[nodiscard]] Result<Settlement> settle_instant(const ArchivedInstant& instant, const ArchivesByShard& archives);

}  // namespace redraft::tools
