#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>

#include "server/replica/state/shards/shard_steps.h"
#include "server/store/shard_state.h"
#include "tests/sim/world.h"

namespace redraft::sim::shards {

// Checks that no attempt is both committed and aborted: a lock that a decision counts on ends only by its Unlock.
// The clients' histories miss such a lost part if its keys are overwritten before anybody reads them.
class AtomicityCheck {
 public:
  // Call it for each step in a shard's log, before the step is applied.
  void logged(store::ShardId shard, const replica::ShardStep& step);
  // Call it with each shard's newest state.
  [[nodiscard]] Verdict applied(const store::ShardState& state);
  // Call it when a shard is recovered from a copy. The decisions that the copy lacks are lost with the shard's quorum.
  void recovered(const store::ShardState& copy);

 private:
  struct LockName {
    store::AttemptId attempt;
    store::ShardId shard = store::kNoShard;  // the participant
    std::uint64_t index = 0;
    friend auto operator<=>(const LockName&, const LockName&) = default;
  };

  [[nodiscard]] Verdict check(const LockName& lock) const;

  std::map<store::ShardId, std::set<LockName>> held_;
  std::set<LockName> unlocked_;  // an Unlock was logged for these
  std::set<LockName> aborted_;   // these have ended without one
  std::set<LockName> committed_;
};

}  // namespace redraft::sim::shards
