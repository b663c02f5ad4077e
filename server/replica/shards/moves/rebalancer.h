#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/shards/moves/job_messages.h"
#include "server/replica/shards/moves/rebalance_plan.h"

namespace redraft::replica {

// Runs CLUSTER REBALANCE on the home shard's leader, one at a time. It surveys every shard through that shard's log,
// plans the moves, and starts the jobs at their sources. A survey keeps all earlier rebalances from starting jobs at
// that shard, which also holds for those of a deposed leader.
class Rebalancer {
 public:
  // The longest that a rebalance takes to start its jobs.
  static constexpr std::uint64_t kDurationMax_us = 8'000'000;

  explicit Rebalancer(ShardCalls& calls) : calls_(calls) {}

  // The result for `finish` is an encoded StartedJobs.
  void begin(const ShardWeights& weights, const ShardCalls::Answer& finish);

 private:
  struct Run {
    ShardWeights weights;
    ShardCalls::Answer finish;
    std::uint64_t id = 0;
    std::uint64_t survey_until_us = 0;
    std::size_t awaited = 0;
    std::map<ShardId, CallReply> replies = {};
    std::uint32_t slots = 0;  // the number of slots that the plan moves
  };

  // Sends each shard its change, and calls `next` when all replies are in.
  void ask(const std::map<ShardId, JobChange>& changes, std::uint64_t timeout_us, void (Rebalancer::*next)());
  void survey();
  void surveyed();
  void start(const std::vector<WeightedShard>& shards);
  void started();
  void end(const CallReply& reply);

  ShardCalls& calls_;
  std::optional<Run> run_;
};

}  // namespace redraft::replica
