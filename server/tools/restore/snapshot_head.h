#pragma once

#include <memory>

#include "base/result.h"
#include "raft/configuration.h"
#include "server/store/store.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::tools {

// Returns a store with everything in the snapshot but its keys. Only the first chunks are read.
[[nodiscard]] Result<std::unique_ptr<store::Store>> read_snapshot_head(snapshot::SnapshotReader& reader);

// Returns false if the snapshot has no keys. Only a small one is read to find that out.
[[nodiscard]] bool may_have_keys(snapshot::SnapshotReader& reader);

[[nodiscard]] std::size_t count_voters(const raft::Configuration& members);

}  // namespace redraft::tools
