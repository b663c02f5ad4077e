#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/state/shards/move_jobs.h"

// The requests on ShardChannel::kJobs, and their results.

namespace redraft::replica {

struct ChangeJobs {
  static constexpr RequestId kId{ShardChannel::kJobs, 1};
  JobChange change = {};

  void fields(auto& codec) { codec(change); }
};

// The result is a JobList.
struct ListJobs {
  static constexpr RequestId kId{ShardChannel::kJobs, 2};
};

struct JobList {
  // A job without its remaining slots.
  struct Job : store::MoveJob {
    void fields(auto& codec) {
      codec(id, target, slots, store::at_most(state, State::kCancelled), created_ms, updated_ms, message);
    }
  };

  std::vector<Job> jobs = {};  // newest first

  void fields(auto& codec) { codec(store::until_end(jobs)); }
};

// Asks the home shard to rebalance. The result is StartedJobs.
struct ShardWeights {
  static constexpr RequestId kId{ShardChannel::kJobs, 3};
  std::map<store::ShardId, std::uint32_t> weights = {};  // a shard that is not listed has the weight 1

  void fields(auto& codec) { codec(store::until_end(weights)); }
};

struct StartedJobs {
  std::uint32_t slots = 0;
  std::map<store::ShardId, std::uint64_t> last_jobs = {};  // by source

  void fields(auto& codec) { codec(store::at_most(slots, store::kSlotCount), store::until_end(last_jobs)); }
};

// Asks the presumed owner of a slot to move it to `target`. The result is a SlotLocation.
struct SlotPlacement {
  static constexpr RequestId kId{ShardChannel::kJobs, 4};
  std::uint32_t slot = 0;
  store::ShardId target = store::kNoShard;
  std::uint32_t epoch = 0;  // the epoch at which the receiver is said to own the slot
  std::uint64_t job = 0;    // the receiver's job that is moving the slot for this request, or 0

  void fields(auto& codec) { codec(store::at_most(slot, store::kSlotCount - 1), target, epoch, job); }
};

// Says that the slot has reached the target, or else which shard to ask next.
struct SlotLocation {
  bool placed = false;
  store::ShardId owner = store::kNoShard;
  std::uint32_t epoch = 0;
  std::uint64_t job = 0;  // the owner's job that is moving the slot, or 0

  void fields(auto& codec) { codec(placed, owner, epoch, job); }
};

}  // namespace redraft::replica
