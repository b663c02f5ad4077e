#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/state/shards/call_reply.h"
#include "server/store/shard_state.h"

namespace redraft::replica {

// Slots that are to move to one shard.
struct SlotMove {
  store::ShardId target = store::kNoShard;
  store::SlotSet slots = {};

  void fields(auto& codec) { codec(target, slots); }
  [[nodiscard]] bool well_formed() const { return target != store::kNoShard && !slots.empty(); }
};

// A change to the jobs that move this shard's slots. It is the content of a kMoveJobs entry.
struct JobChange {
  enum class Kind : std::uint8_t {
    kStart,   // starts all `moves` or none; the result is the id of the last job
    kCancel,  // cancels all running jobs
    // Makes `rebalance` the only rebalance that may start jobs here. The result is a SlotSurvey.
    kSurvey,
    // Like kStart, but only if `rebalance` made the latest survey. Repeating it starts no further jobs.
    kStartRebalance,
  };

  Kind kind = Kind::kStart;
  std::uint64_t rebalance = 0;  // a random number that identifies one CLUSTER REBALANCE
  std::vector<SlotMove> moves = {};

  void fields(auto& codec) { codec(store::at_most(kind, Kind::kStartRebalance), rebalance, moves); }
  [[nodiscard]] bool well_formed() const {
    return (kind == Kind::kStart || kind == Kind::kStartRebalance) != moves.empty();
  }
};

// What a rebalance needs to know of one shard.
struct SlotSurvey {
  bool moving = false;   // jobs are running
  bool leaving = false;  // the shard is being removed, and accepts no slots
  store::SlotSet served = {};
  store::SlotSet assigned = {};  // the slots that have an owner, as far as this shard knows

  void fields(auto& codec) { codec(moving, leaving, served, assigned); }
};

inline constexpr std::string_view kSlotsMovingError = "ERR Slots are being moved already";
inline constexpr std::string_view kTargetIsSourceError = "ERR The target is this shard";
inline constexpr std::string_view kNoWeightError = "ERR At least one shard needs a weight above 0";

// Applies a kMoveJobs entry, whose arguments are kAdminRequester and an encoded JobChange.
[[nodiscard]] CallReply apply_job_change(store::ShardState& shard, std::span<const std::string_view> arguments,
                                         std::uint64_t wall_ms);

}  // namespace redraft::replica
