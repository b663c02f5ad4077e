#pragma once

#include <cstdint>
#include <optional>

#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/shards/moves/job_messages.h"
#include "server/replica/shards/moves/rebalancer.h"

namespace redraft::replica {

// Serves the requests that start, list and cancel slot moves, on a shard's leader. It does not move any slots itself.
class JobService {
 public:
  // A SlotPlacement is answered within this time, even if the slot is still moving.
  static constexpr std::uint64_t kPlacementWait_us = 1'000'000;

  explicit JobService(ShardCalls& calls);

 private:
  using Finish = ShardCalls::Answer;

  void change(const ChangeJobs& request, const Finish& finish);
  void list(const ListJobs& request, const Finish& finish);
  void place(const SlotPlacement& request, const Finish& finish);
  // Returns the reply to a placement, or nothing while the slot is on its way to or from this shard.
  [[nodiscard]] std::optional<CallReply> placement_outcome(const SlotPlacement& placement) const;

  ShardCalls& calls_;
  Rebalancer rebalancer_{calls_};
};

}  // namespace redraft::replica
