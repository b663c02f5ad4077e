#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "server/tools/restore/shard_trace.h"

// Finds positions in the logs of all shards that could have been current at the same time
// (docs/internals/shard-backups.md, "One instant from archives").
namespace redraft::tools {

using ShardTraces = std::map<store::ShardId, const ShardTrace*>;
using LogCut = std::map<store::ShardId, std::uint64_t>;  // the last entry that each shard keeps
using ShardTimes = std::map<store::ShardId, std::int64_t>;

// The entry `index` of `shard` may be kept only together with the entry `needed` of `other`.
struct LogDependency {
  store::ShardId shard = store::kNoShard;
  std::uint64_t index = 0;
  store::ShardId other = store::kNoShard;
  std::uint64_t needed = 0;  // kNeverLogged if the other's trace ends before that entry
  bool is_later = true;      // the entry was logged after the one that it needs
};

// Returns the dependencies among the traced shards. Those on other shards are left out.
[[nodiscard]] std::vector<LogDependency> find_dependencies(const ShardTraces& traces);

// Returns the latest cut at or before `cut` that breaks no dependency. A shard's result is below the base of its trace
// if the trace begins too late. The other results may then be too high.
[[nodiscard]] LogCut lower_until_consistent(const ShardTraces& traces, const std::vector<LogDependency>& dependencies,
                                            LogCut cut);

// Returns by how many milliseconds each shard's clock is ahead of the fastest one, so 0 or less. Clocks count as equal
// as far as no entry then precedes one that it needs. Only the dependencies closest to each shard's time in `near` are
// used, because clocks drift.
[[nodiscard]] ShardTimes clock_offsets(const ShardTraces& traces, const std::vector<LogDependency>& dependencies,
                                       const ShardTimes& near);

}  // namespace redraft::tools
