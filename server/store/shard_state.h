#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "server/store/codec.h"
#include "server/store/lock_table.h"
#include "server/store/slot_set.h"
#include "server/store/slot_table.h"

namespace redraft::store {

// A committed attempt that this shard has coordinated. It is kept until every participant has run its part.
struct Decision {
  struct Part {
    std::uint64_t lock_index = 0;  // identifies the participant's lock
    std::string work;              // encoded as in state/shards/shard_steps.h

    void fields(auto& codec) { codec(lock_index, work); }
  };

  std::uint64_t token = 0;  // the fencing token of the commit
  std::map<ShardId, Part> parts = {};
  std::string unjoined_reply = {};  // encoded as in state/shards/split_replies.h; empty for most commands

  void fields(auto& codec) { codec(token, unjoined_reply, parts); }
};

// A request to move slots from this shard to another.
struct MoveJob {
  enum class State : std::uint8_t { kRunning, kSuccess, kFailed, kCancelled };

  std::uint64_t id = 0;  // counts this shard's jobs from 1
  ShardId target = kNoShard;
  SlotSet slots = {};
  SlotSet remaining = {};  // the slots that have not moved yet
  State state = State::kRunning;
  std::uint64_t created_ms = 0;  // wall time
  std::uint64_t updated_ms = 0;
  std::string message = {};  // why the job has failed

  void fields(auto& codec) {
    codec(id, target, slots, remaining, at_most(state, State::kCancelled), created_ms, updated_ms, message);
  }
};

// A group's replicated state as a shard of a larger cluster (docs/internals/shards.md). While the slot table is not
// active, the group is not sharded, and none of this is part of snapshots or digests.
struct ShardState {
  enum class Phase : std::uint8_t {
    kAlone,    // the group has not met another group
    kJoining,  // it has asked to join a cluster, and accepts no writes
    kMember,
    kLeaving,  // it is being removed from the cluster, and accepts no slots
  };
  static constexpr std::size_t kFinishedJobsMax = 100;

  SlotTable slots;
  Phase phase = Phase::kAlone;
  ShardId self = kNoShard;
  bool several = false;  // the cluster has other shards
  // What this shard knows of the cluster, such as the other shards' members, by name.
  std::map<std::string, std::string, std::less<>> records;

  LockTable locks;
  std::map<AttemptId, Decision> decisions;
  // The databases and keys whose blocked clients could not be served because of a lock.
  std::set<std::pair<std::uint32_t, std::string>> postponed_keys;
  // The keys of other shards whose values are in the store while one cross-shard command runs. Empty between commands.
  std::set<std::string, std::less<>> borrowed_keys;
  // A write's fencing token is its log index plus this number.
  std::uint64_t token_base = 0;

  std::deque<MoveJob> jobs;  // oldest first
  std::uint64_t last_job = 0;

  [[nodiscard]] bool active() const { return slots.active(); }
  // Returns the slots that running jobs still have to move.
  [[nodiscard]] SlotSet moving_slots() const;
  [[nodiscard]] const MoveJob* find_job(std::uint64_t id) const;
  [[nodiscard]] MoveJob* find_job(std::uint64_t id) { return const_cast<MoveJob*>(std::as_const(*this).find_job(id)); }
  // Adds a running job, and drops the oldest finished ones beyond kFinishedJobsMax.
  void add_job(ShardId target, const SlotSet& job_slots, std::uint64_t wall_ms);

  // Digests leave out the work of decisions, because equal values may be encoded differently on different nodes.
  void encode(Encoder& to, bool with_work) const;
  void decode(Decoder& from);
};

}  // namespace redraft::store
