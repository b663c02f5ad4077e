#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/replica/shards/commit/coordinator.h"
#include "server/replica/shards/commit/step_channel.h"
#include "server/replica/shards/moves/slot_copy.h"

namespace redraft::replica {

// Runs this shard's slot move jobs on its leader, a few slots at a time. Each batch of slots is one attempt: the leader
// copies the keys while it serves them, locks the slots, sends what has changed meanwhile, and logs the hand-over. An
// attempt that fails, for example in a failover, is simply repeated.
class SlotMover {
 public:
  SlotMover(const Settings& settings, Host& host, Group& group, StepChannel& channel, Coordinator& coordinator)
      : settings_(settings), host_(host), group_(group), channel_(channel), coordinator_(coordinator) {}

  [[nodiscard]] bool owns(const AttemptId& id) const { return move_ != nullptr && move_->id == id; }
  void granted(ShardId from, const ShardStep& grant);
  void handed_over(const AttemptId& id, bool committed);
  // A paused mover continues to copy, but locks no slots. It completes a move whose lock it has already requested.
  void set_paused(bool paused) { paused_ = paused; }
  void turn();
  void reset();
  // Returns the time at which `turn` has work, or UINT64_MAX.
  [[nodiscard]] std::uint64_t next_step_us() const;

 private:
  enum class Phase : std::uint8_t { kCopying, kLocking, kSendingRest, kHandingOver };
  struct Move {
    AttemptId id;
    std::uint64_t job = 0;
    ShardId target = store::kNoShard;
    SlotCopy copy;
    store::IdempotencyTable::ExportCursor once_cursor;
    Phase phase = Phase::kCopying;
    bool once_ids_sent = false;
    bool awaits_consent = true;  // piece 0 has no keys, and asks for the target's clock
    // Converts all expiry times of this attempt, so that both shards agree on which of them raises an expiry event. Not
    // set if the target has given no consent. It then chooses a shift for each piece.
    std::optional<std::int64_t> shift_ms = {};
    std::uint32_t rounds = 0;  // how often the changed keys have been sent
    std::uint64_t pieces_sent = 0;
    std::deque<std::uint64_t> in_flight = {};  // the sizes of the pieces that the target has not stored yet
    std::uint64_t bytes_sent = 0;
    std::uint64_t give_up_us = 0;
    std::uint64_t repeat_lock_us = 0;
  };

  [[nodiscard]] const store::MoveJob* next_job() const;
  [[nodiscard]] store::SlotSet next_slots(const store::MoveJob& job) const;
  void begin(const store::MoveJob& job, store::SlotSet slots);
  [[nodiscard]] bool awaits_stored_replies() const;
  [[nodiscard]] bool has_piece() const;
  [[nodiscard]] bool may_send() const;
  [[nodiscard]] std::uint64_t next_piece_us() const;
  [[nodiscard]] std::uint64_t bytes_in_flight() const;
  void copy();
  void request_lock();
  void send_piece();
  void give_up();
  void end(bool committed);
  void fail_job(std::uint64_t job, std::string_view reason);
  void restart_timeout();

  const Settings& settings_;
  Host& host_;
  Group& group_;
  StepChannel& channel_;
  Coordinator& coordinator_;
  std::unique_ptr<Move> move_;
  std::uint64_t last_job_ = 0;     // jobs take turns, so that an unreachable target holds up no other
  std::uint64_t begin_at_us_ = 0;  // the pause after a failed attempt
  std::uint32_t timeouts_ = 0;     // of consecutive attempts
  bool paused_ = false;
  // The fencing token at the last lock. The slots may keep the CLIENT ONCE id of any command up to it.
  std::uint64_t locked_token_ = 0;
  std::uint64_t last_piece_us_ = 0;
  std::uint64_t last_piece_bytes_ = 0;
  // The CLIENT ONCE ids that each target is known to have.
  std::map<ShardId, store::IdempotencyTable::ExportCursor> once_cursors_;
};

}  // namespace redraft::replica
