#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>

#include "server/replica/shards/commit/attempts.h"
#include "server/replica/shards/commit/participant.h"
#include "server/replica/shards/commit/step_channel.h"

namespace redraft::replica {

// A leader's side of the cross-shard reads that take no locks. In the first round it sends the applied values. In the
// second it confirms, after a read barrier, that they are still current and not locked. Values that are older than the
// read itself are confirmed in the first round.
class RemoteReads {
 public:
  RemoteReads(Group& group, StepChannel& channel, Participant& participant)
      : group_(group), channel_(channel), participant_(participant) {}

  // On the coordinator: extends the first round of a read that begins now, so that each shard confirms at once if its
  // keys have not changed since its last message. Does nothing if one of the shards has not sent any.
  void ask_for_early_confirmation(Attempts::Requests& reads, std::span<const std::string> own_keys,
                                  std::uint32_t db) const;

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
  [[nodiscard]] bool values_predate(const ShardStep& read) const;
  void read_or_wait(ShardStep step, bool may_confirm);
  // Returns false if a key is locked.
  [[nodiscard]] bool try_read(const ShardStep& step, bool may_confirm = false);
  [[nodiscard]] StepOutcome confirm(std::string_view watched);

  Group& group_;
  StepChannel& channel_;
  Participant& participant_;
  std::deque<Waiting> locked_out_;
  std::deque<Waiting> confirming_;
};

}  // namespace redraft::replica
