#pragma once

#include <cstdint>
#include <string_view>

#include "server/replica/shards/commit/attempts.h"
#include "server/replica/shards/commit/coordinator.h"
#include "server/replica/shards/commit/key_waits.h"
#include "server/replica/shards/commit/participant.h"
#include "server/replica/shards/commit/remote_queries.h"
#include "server/replica/shards/commit/remote_reads.h"
#include "server/replica/shards/commit/step_channel.h"
#include "server/replica/shards/commit/write_pauses.h"
#include "server/replica/shards/moves/slot_mover.h"

namespace redraft::replica {

// This node's part in everything that spans the data of several shards (docs/internals/shards.md). The class owns the
// roles of the protocol, and passes them their messages and applied entries. They act only on the shard's leader.
class CommitProtocol final : private ShardStepListener {
 public:
  // All arguments must outlive this object.
  CommitProtocol(const Settings& settings, Host& host, Group& group, ShardNetwork& network, const Time& now);
  ~CommitProtocol() override = default;

  // Call it in each event loop iteration, after committed entries were applied.
  void turn();
  // Returns the time at which `turn` has work, or UINT64_MAX.
  [[nodiscard]] std::uint64_t next_step_us() const;

  // Returns true if this node leads a shard and has applied all entries of earlier terms.
  [[nodiscard]] bool serving() const { return term_ != 0 && term_ == channel_.serving_term(); }
  // Returns a number that changes whenever a lock or a pause of writes may have ended.
  [[nodiscard]] std::uint64_t lock_changes() const { return lock_changes_ + pauses_.releases(); }
  // While moves are paused, this shard locks no further slots for them.
  void pause_moves(bool paused) { mover_.set_paused(paused); }
  // Returns a log index that `shard` has applied already.
  [[nodiscard]] std::uint64_t known_index_of(ShardId shard) const {
    const StepChannel::Progress* const progress = channel_.progress_of(shard);
    return progress == nullptr ? 0 : progress->applied;
  }
  [[nodiscard]] StepChannel& channel() { return channel_; }
  [[nodiscard]] Participant& participant() { return participant_; }
  [[nodiscard]] WritePauses& pauses() { return pauses_; }
  [[nodiscard]] const RemoteReads& remote_reads() const { return remote_reads_; }
  [[nodiscard]] RemoteQueries& remote_queries() { return remote_queries_; }
  [[nodiscard]] LinkWindow& window() { return window_; }
  [[nodiscard]] Attempts& attempts() { return attempts_; }
  [[nodiscard]] const Attempts& attempts() const { return attempts_; }
  [[nodiscard]] const ShardNetwork& network() const { return network_; }

 private:
  void follow_term();
  void receive(ShardId from, std::string_view message);
  void step_applied(const ShardStep& step, StepOutcome outcome, std::string_view result) override;
  void committed(const AttemptId& id, std::string_view replies) override;

  Host& host_;
  Group& group_;
  ShardNetwork& network_;
  StepChannel channel_;
  Participant participant_{group_, host_, channel_};
  RemoteReads remote_reads_{group_, channel_, participant_};
  WritePauses pauses_{group_, channel_, participant_};
  RemoteQueries remote_queries_{group_, channel_, pauses_};
  KeyWaits key_waits_{group_, channel_};
  Coordinator coordinator_{group_, channel_};
  LinkWindow window_;
  Attempts attempts_{channel_, coordinator_, window_};
  SlotMover mover_;
  std::uint64_t term_ = 0;  // the term in which the roles act, or 0
  std::uint64_t lock_changes_ = 0;
  bool has_news_ = false;  // an entry was applied since the last turn
};

}  // namespace redraft::replica
