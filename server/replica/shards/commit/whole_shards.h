#pragma once

#include <span>
#include <string>

#include "server/replica/shards/commit/attempts.h"

namespace redraft::replica {

// Returns the requests of an attempt that queues for a lock of a wider scope on these shards. While a shard is locked
// whole, clients neither read nor write its keys, no other attempt holds a lock on them, and none of its slots moves
// away. Keys still expire. Each grant has the lock's log index and the shard's slots. `Attempts::end` releases them.
[[nodiscard]] Attempts::Requests shard_locks(std::span<const ShardId> shards, LockScope scope);

// A restored shard that has not met the others yet is not in their map, and would miss a change for all shards.
inline constexpr std::string_view kAwaitedShardError = "CLUSTERDOWN A shard of the restored backup is still missing";

// The grant of a lock with a wider scope lists the shards that its sender knows.
[[nodiscard]] std::string encode_shard_list(std::span<const ShardId> shards);
// Returns whether an attempt has locked every shard that any of its grants lists. If not, the coordinator has not heard
// of a new shard yet, which would miss the change.
[[nodiscard]] bool covers_all_shards(const Attempts::Attempt& attempt, const ShardNetwork& network);

// Returns whether the answers of an attempt name each slot that `table` knows as assigned, and no slot twice. If not,
// slots were on their way between two shards or the coordinator's map is stale, and the attempt has to be repeated.
[[nodiscard]] bool covers_all_slots(const Attempts::Attempt& attempt, const store::SlotTable& table);
// Returns whether `covered` has each slot that `table` knows as assigned.
[[nodiscard]] bool includes_assigned_slots(const store::SlotSet& covered, const store::SlotTable& table);

}  // namespace redraft::replica
