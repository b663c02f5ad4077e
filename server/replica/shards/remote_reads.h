#pragma once

#include <cstdint>
#include <deque>

#include "server/replica/shards/step_channel.h"

namespace redraft::replica {

// A leader's side of the cross-shard reads that take no locks. In the first round it sends the applied values. In the
// second it confirms, after a read barrier, that they are still current and not locked.
class RemoteReads {
 public:
  RemoteReads(Group& group, StepChannel& channel) : group_(group), channel_(channel) {}

  // Handles kRead and kConfirm.
  void receive(ShardStep step);
  void turn();
  void reset();
  [[nodiscard]] bool work_is_left() const { return !confirming_.empty() && has_passed(confirming_.front()); }

 private:
  struct Waiting {
    ShardStep step;
    std::uint64_t until = 0;  // the time at which a read is dropped, or the read round of a confirmation
  };

  [[nodiscard]] bool has_passed(const Waiting& confirmation) const {
    return confirmation.until <= group_.reads().passed();
  }
  // Returns false if a key is locked.
  [[nodiscard]] bool try_read(const ShardStep& step);
  [[nodiscard]] StepOutcome confirm(std::string_view watched);

  Group& group_;
  StepChannel& channel_;
  std::deque<Waiting> locked_out_;
  std::deque<Waiting> confirming_;
};

}  // namespace redraft::replica
