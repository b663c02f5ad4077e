#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/cross_shard/split_plan.h"
#include "server/replica/shards/commit/attempts.h"
#include "server/replica/shards/commit/fetched_values.h"

namespace redraft::replica {

// The plan for a request in which a command's effect on one shard depends on a key of another
// (docs/internals/shards.md, "The mixed form"). It says where each command runs, and what the coordinator fetches.
struct MixedPlan {
  std::string steps;  // encoded MixedSteps
  ReplyLayout replies;
  bool awaits_replies = false;  // the client's reply needs those of other shards
  std::map<ShardId, FetchRequest> fetches;
  std::map<ShardId, std::string> probes;  // the pieces of JSON.MSET that their owners check when they grant the lock
  std::vector<ShardId> verdict_order;     // the shard of each of these pieces, in the order of the steps

  // The functions return nothing if the request has a script, or a command for the connection or for all shards.
  [[nodiscard]] static std::optional<MixedPlan> of_command(const commands::Command& command,
                                                           SplitPlan::Arguments arguments, std::uint32_t db,
                                                           const SplitPlan::Layout& layout);
  [[nodiscard]] static std::optional<MixedPlan> of_transaction(std::string_view queued, std::uint32_t db,
                                                               std::uint32_t db_count, const SplitPlan::Layout& layout);

  // Returns the queued commands with which a participant checks that its steps fit into its memory. They assume that
  // every pop and every move from its keys succeeds.
  [[nodiscard]] std::string rehearsal_of(ShardId shard, const store::ShardState& shards, std::uint32_t db) const;
  // Turns a plan that has the grants' values into one of the mixed form.
  void complete(CommitPlan& plan, const Attempts::Attempt& attempt) const;
};

}  // namespace redraft::replica
