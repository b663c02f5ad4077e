#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "server/replica/shards/commit/step_channel.h"

namespace redraft::replica {

// Holds the requests of leaders whose clients are blocked on this shard's keys, and answers each one when its command
// would no longer block. Nothing is logged: a request is answered after kHold_us in any case, and then sent again.
class KeyWaits {
 public:
  static constexpr std::uint64_t kHold_us = 2'000'000;

  KeyWaits(Group& group, StepChannel& channel) : group_(group), channel_(channel) {}

  // Handles kAwait.
  void receive(ShardStep step);
  void turn();
  void reset();
  [[nodiscard]] bool work_is_left() const {
    return !waits_.empty() && (next_ || swept_index_ != group_.state().applied().value);
  }

 private:
  struct Wait {
    std::string probes;
    std::uint64_t until_us = 0;
  };

  // Returns true if it has answered.
  [[nodiscard]] bool check(const AttemptId& id, const Wait& wait);

  Group& group_;
  StepChannel& channel_;
  std::map<AttemptId, Wait> waits_;
  // A sweep checks all waits, a bounded number in each event loop iteration.
  std::optional<AttemptId> next_;  // where the sweep in progress continues
  std::uint64_t swept_index_ = 0;  // the applied index and the time at which the last sweep began
  std::uint64_t swept_us_ = 0;
};

}  // namespace redraft::replica
