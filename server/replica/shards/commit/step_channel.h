#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>

#include "server/replica/group/group.h"
#include "server/replica/shards/link/shard_network.h"
#include "server/replica/shards/lock_ages.h"
#include "server/replica/state/shards/shard_steps.h"

namespace redraft::replica {

// Carries the steps of the commit protocol to the leaders of other shards and into this shard's log. Each message also
// has the sender's logical clock and its offset from wall time, with which the receiver converts expiry times, and the
// sender's Progress.
class StepChannel {
 public:
  // A state that a shard has reached before its message arrived.
  struct Progress {
    std::uint64_t applied = 0;
    std::uint64_t next_expiry_ms = 0;  // the earliest expiry time in that state, by that shard's clock; 0: none
  };

  StepChannel(Group& group, ShardNetwork& network, const Time& now) : group_(group), network_(network), now_(now) {}

  // Returns this node's term if it leads a shard and has applied all entries of earlier terms, and otherwise 0.
  [[nodiscard]] std::uint64_t serving_term() const;
  [[nodiscard]] store::Store& store() const { return *group_.state().store(); }
  [[nodiscard]] const store::ShardState& shards() const { return store().shards(); }
  [[nodiscard]] std::uint64_t now_us() const { return now_.monotonic_us; }
  [[nodiscard]] std::vector<ShardId> known_shards() const { return network_.shards(); }
  [[nodiscard]] bool has_left(ShardId shard) const { return network_.has_left(shard); }
  [[nodiscard]] bool reaches(ShardId shard) const { return shard == shards().self || network_.reaches(shard); }
  [[nodiscard]] std::uint32_t level_of(ShardId shard) const { return network_.level_of(shard); }

  // Call it in each event loop iteration, in any role.
  void follow_locks();
  [[nodiscard]] std::uint64_t age_us(const AttemptId& id, const store::Lock& lock) const {
    return lock_ages_.age_us(id, lock, now_us());
  }
  // Returns the locks of the applied state that are stuck.
  [[nodiscard]] const store::LockTable& stuck_locks();

  // A node that no longer leads sends only kAbort. A large step is not repeated while it is in transit.
  void send(ShardId to, const ShardStep& step);
  // Like `send`, for a small step that must not overtake the large ones.
  void send_after_large(ShardId to, const ShardStep& step) { send_on(ShardChannel::kImport, to, step); }
  // Returns true if a large step has been sent, and may not have arrived yet. Callers ask in order not to build it
  // again.
  [[nodiscard]] bool is_in_transit(ShardId to, const AttemptId& id, ShardStep::Type type) const {
    return in_transit_.contains({to, id, type});
  }
  // Decodes a message and sets its `shift_ms`. Returns nothing if the message is malformed.
  [[nodiscard]] std::optional<ShardStep> open(ShardId from, std::string_view message);
  // Proposes a step, which may wait for up to `delay_us` to share an entry. Returns false if the log accepts no entries
  // now.
  bool log(const ShardStep& step, std::uint64_t delay_us = 0);
  // Returns the progress in the last message from `shard`, or null if none has arrived in this term.
  [[nodiscard]] const Progress* progress_of(ShardId shard) const;
  // Returns what a grant to `coordinator` says about this shard's clocks. It is empty until they are compared.
  [[nodiscard]] Consent consent_for(ShardId coordinator) const;
  // Call it when this node's term as the leader begins or ends.
  void reset();

 private:
  // The smallest recent difference between this shard's clock at a message's arrival and the clock in the message. Each
  // difference is an upper bound of the true offset. Two windows are kept, because the clocks drift. These are logical
  // clocks, which never jump within a term, as wall clocks do.
  struct Offset {
    std::uint64_t term = 0;  // the sender's
    std::uint64_t window_us = 0;
    std::int64_t current_ms = 0;
    std::int64_t previous_ms = 0;
  };

  struct Transit {
    std::uint64_t sent_us = 0;
    std::uint64_t queued_us = 0;  // when the step may last have been in the link's queue
    std::uint64_t bytes = 0;
  };

  void send_on(ShardChannel channel, ShardId to, const ShardStep& step);
  void follow_transits();
  [[nodiscard]] std::int64_t note_offset(ShardId from, std::uint64_t term, std::int64_t offset_ms);

  Group& group_;
  ShardNetwork& network_;
  const Time& now_;
  std::map<ShardId, Offset> offsets_;
  std::map<ShardId, Progress> progress_;
  std::map<std::tuple<ShardId, AttemptId, ShardStep::Type>, Transit> in_transit_;
  LockAges lock_ages_;
  store::LockTable stuck_locks_;  // copies, which may have ended since the last call of `stuck_locks`
  std::uint64_t sample_locks_us_ = 0;
};

}  // namespace redraft::replica
