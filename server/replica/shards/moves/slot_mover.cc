#include "server/replica/shards/moves/slot_mover.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <numeric>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/replica/state/shards/split_replies.h"

namespace redraft::replica {

namespace {

// One attempt moves whole slots with about this many keys. The hand-over takes time in proportion to them.
constexpr std::uint64_t kKeysPerMove = 8192;
constexpr std::uint32_t kSlotsPerMove = 1024;
constexpr std::size_t kMovePieceBytes = std::size_t{32} << 10;
constexpr std::uint64_t kBytesInFlight = 2 * kMovePieceBytes;
// The slots are locked once fewer keys than this have changed, or after this many rounds of sending changed keys.
constexpr std::size_t kChangedAtLock = 256;
constexpr std::uint32_t kCatchUpRounds = 3;
constexpr std::uint64_t kMovePatience_us = 1'000'000;
constexpr std::uint64_t kMoveBytesPerUs = 5;  // a large piece gets more time, and twice as much after each timeout
constexpr std::uint32_t kPatienceDoublingsMax = 5;
// Until the slots are locked, an attempt also waits in proportion to the work that a timeout would discard.
constexpr std::uint64_t kCopyPatienceMax_us = 4'000'000;
constexpr std::uint64_t kMoveLockRepeat_us = 300'000;  // a participant drops a queued request that is not repeated
constexpr std::uint64_t kMoveRetry_us = 100'000;

// Returns the shift that keeps the remaining TTLs. If the wall clocks are equal as far as that can be measured, it
// keeps the absolute expiry times exactly.
std::int64_t shift_for_move(const Consent& target, std::int64_t own_wall_offset_ms) {
  constexpr std::int64_t kResolution_ms = 2;
  const std::int64_t wall_shift_ms = own_wall_offset_ms - target.wall_offset_ms;
  return std::abs(target.clock_lead_ms - wall_shift_ms) <= kResolution_ms ? wall_shift_ms : target.clock_lead_ms;
}

}  // namespace

void SlotMover::turn() {
  if (move_ == nullptr) {
    const store::MoveJob* const job = channel_.now_us() < begin_at_us_ ? nullptr : next_job();
    if (job == nullptr) return;
    last_job_ = job->id;
    if (channel_.has_left(job->target)) return fail_job(job->id, "the target has left the cluster");
    store::SlotSet slots = next_slots(*job);
    if (slots.empty() || awaits_stored_replies()) {
      begin_at_us_ = channel_.now_us() + kMoveRetry_us;
      return;
    }
    begin(*job, std::move(slots));
  }
  const store::MoveJob* const job = channel_.shards().find_job(move_->job);
  const bool is_running = job != nullptr && job->state == store::MoveJob::State::kRunning;
  const bool is_idle = move_->phase == Phase::kCopying && move_->in_flight.empty();
  if (is_idle) restart_timeout();  // only the rate limit holds the copy up
  if (!is_running || move_->copy.spoiled()) return end(false);
  if (channel_.now_us() >= move_->give_up_us) return give_up();
  if (move_->phase == Phase::kCopying) copy();
  if (move_->phase == Phase::kLocking && channel_.now_us() >= move_->repeat_lock_us) request_lock();
  if (move_->phase != Phase::kSendingRest || awaits_stored_replies()) return;
  if (may_send() && has_piece()) send_piece();
}

void SlotMover::give_up() {
  host_.log(timeouts_ == 0 ? LogLevel::kNotice : LogLevel::kVerbose,
            fmt::format("Slot migration job {}: an attempt to move slots to shard {} has timed out; retrying",
                        move_->job, move_->target));
  ++timeouts_;
  end(false);
}

void SlotMover::reset() {
  if (move_ != nullptr) end(false);
  once_cursors_.clear();
}

std::uint64_t SlotMover::next_step_us() const {
  if (move_ == nullptr) return next_job() == nullptr ? ~std::uint64_t{0} : begin_at_us_;
  if (!may_send() || !has_piece() || awaits_stored_replies()) return move_->give_up_us;
  return move_->phase == Phase::kCopying ? next_piece_us() : 0;
}

const store::MoveJob* SlotMover::next_job() const {
  const store::MoveJob* first = nullptr;
  for (const store::MoveJob& job : channel_.shards().jobs) {
    if (job.state != store::MoveJob::State::kRunning) continue;
    if (job.id > last_job_) return &job;
    if (first == nullptr) first = &job;
  }
  return first;
}

// Slots with a stuck lock stay behind until it ends.
store::SlotSet SlotMover::next_slots(const store::MoveJob& job) const {
  const store::Store& store = channel_.store();
  store::SlotSet slots;
  std::uint64_t keys = 0;
  std::uint32_t count = 0;
  const store::LockTable& stuck = channel_.stuck_locks();
  for (const std::uint32_t slot : job.remaining.slots()) {
    if (stuck.blocks_part_of(slot) && !planted::is(planted::Bug::kScanWaitsForStuckLock)) continue;
    for (std::uint32_t db = 0; db < store.database_count(); ++db) keys += store.count_keys_in_slot(db, slot);
    if (count > 0 && (keys > kKeysPerMove || count == kSlotsPerMove)) break;
    slots.add(slot);
    ++count;
  }
  return slots;
}

void SlotMover::begin(const store::MoveJob& job, store::SlotSet slots) {
  ensure(move_ == nullptr, "one attempt to move slots runs at a time");
  move_ = std::make_unique<Move>(Move{.id = coordinator_.open(),
                                      .job = job.id,
                                      .target = job.target,
                                      .copy = SlotCopy(std::move(slots)),
                                      .once_cursor = once_cursors_[job.target]});
  channel_.store().observe_mutations(&move_->copy);
  channel_.store().observe_values(&move_->copy.values());
}

void SlotMover::end(bool committed) {
  ensure(move_ != nullptr, "an attempt to move slots ends once");
  ensure(!committed || move_->phase == Phase::kHandingOver, "a move commits only by the hand-over that it has logged");
  channel_.store().observe_mutations(nullptr);
  channel_.store().observe_values(nullptr);
  const std::unique_ptr<Move> move = std::move(move_);
  if (committed) {
    timeouts_ = 0;
    once_cursors_[move->target] = std::move(move->once_cursor);
    return coordinator_.forget(move->id);
  }
  coordinator_.close(move->id, {move->id.shard, move->target}, move->phase == Phase::kHandingOver);
  begin_at_us_ = channel_.now_us() + kMoveRetry_us;
}

void SlotMover::fail_job(std::uint64_t job, std::string_view reason) {
  host_.log(LogLevel::kWarning, fmt::format("Slot migration job {} has failed: {}", job, reason));
  channel_.log({.type = ShardStep::Type::kFailJob, .job = job, .data = std::string(reason)});
  begin_at_us_ = channel_.now_us() + kMoveRetry_us;
}

void SlotMover::restart_timeout() {
  const std::uint64_t transfer_us = (bytes_in_flight() / kMoveBytesPerUs) << std::min(timeouts_, kPatienceDoublingsMax);
  const bool is_locked = move_->phase >= Phase::kSendingRest;
  const std::uint64_t copy_us = is_locked ? 0 : std::min(move_->bytes_sent / kMoveBytesPerUs, kCopyPatienceMax_us);
  move_->give_up_us = channel_.now_us() + kMovePatience_us + transfer_us + copy_us;
}

// Returns true if a command with a CLIENT ONCE id has committed before the last lock, and its reply is not stored yet.
// A retry must find that reply at the target, so the last pieces wait for it. If the attempt times out over that, the
// next one waits before it begins, when it holds up no client.
bool SlotMover::awaits_stored_replies() const {
  return std::ranges::any_of(channel_.shards().decisions | std::views::values, [this](const store::Decision& one) {
    return one.token <= locked_token_ && id_awaiting_reply(one).has_value();
  });
}

bool SlotMover::has_piece() const {
  return !move_->once_ids_sent || !move_->copy.scanned() || move_->copy.resend_count() > 0;
}

std::uint64_t SlotMover::bytes_in_flight() const {
  return std::accumulate(move_->in_flight.begin(), move_->in_flight.end(), std::uint64_t{0});
}

bool SlotMover::may_send() const {
  return move_->awaits_consent ? move_->pieces_sent == 0 : bytes_in_flight() < kBytesInFlight;
}

// Uses the present slot-migration-rate, so that raising it ends a long pause.
std::uint64_t SlotMover::next_piece_us() const {
  const std::uint64_t rate = settings_.values().slot_migration_rate;
  return rate == 0 ? 0 : last_piece_us_ + last_piece_bytes_ * 1'000'000 / rate;
}

// Sends at most one piece per event loop iteration. The slots are locked only when the target has stored everything so
// far, so that clients do not wait for a target that is slow or down.
void SlotMover::copy() {
  if (!has_piece()) {
    if (!move_->in_flight.empty() || paused_) return;
    if (move_->rounds == kCatchUpRounds ||
        (move_->copy.changed_count() < kChangedAtLock && !move_->copy.lacks_large_value(channel_.store()))) {
      move_->phase = Phase::kLocking;
      return;
    }
    ++move_->rounds;
    move_->copy.begin_round(false);
  }
  if (may_send() && channel_.now_us() >= next_piece_us()) send_piece();
}

void SlotMover::request_lock() {
  ensure(!has_piece() && move_->in_flight.empty(), "slots are locked only when the target has stored the copy so far");
  if (planted::is(planted::Bug::kCopyEndsBeforeLock)) channel_.store().observe_mutations(nullptr);
  move_->repeat_lock_us = channel_.now_us() + kMoveLockRepeat_us;
  channel_.send(move_->id.shard,
                {.type = ShardStep::Type::kLock, .id = move_->id, .wait = true, .slots = move_->copy.slots()});
}

void SlotMover::send_piece() {
  ensure(move_->phase == Phase::kCopying || move_->phase == Phase::kSendingRest,
         "no piece is sent while the lock or the hand-over is awaited");
  ensure(move_->in_flight.size() <= move_->pieces_sent, "only pieces that were sent are in flight");
  store::Store& store = channel_.store();
  ShardStep piece{.type = ShardStep::Type::kImport, .id = move_->id, .piece = move_->pieces_sent++};
  if (piece.piece == 0) piece.slots = move_->copy.slots();
  if (!move_->once_ids_sent) {
    piece.once_ids = store.idempotency_table().export_ids(move_->once_cursor, kMovePieceBytes, move_->once_ids_sent);
  }
  piece.wait = move_->awaits_consent || move_->shift_ms;
  piece.shift_ms = move_->shift_ms.value_or(0);
  if (!move_->awaits_consent) piece.data = move_->copy.next_piece(store, kMovePieceBytes, group_.state().breather());
  piece.last = move_->phase == Phase::kSendingRest && !has_piece();
  channel_.send(move_->target, piece);

  const std::uint64_t bytes = piece.data.size() + piece.once_ids.size();
  move_->in_flight.push_back(bytes);
  move_->bytes_sent += bytes;
  restart_timeout();
  last_piece_us_ = channel_.now_us();
  last_piece_bytes_ = bytes;
}

void SlotMover::granted(ShardId from, const ShardStep& grant) {
  ensure(owns(grant.id), "the mover gets only the grants of its present attempt");
  if (move_->phase == Phase::kHandingOver) return;
  if (grant.outcome != StepOutcome::kOk) {
    if (grant.outcome == StepOutcome::kOutOfMemory) fail_job(move_->job, "the target has reached maxmemory");
    if (grant.outcome == StepOutcome::kUnacceptable) fail_job(move_->job, grant.data);
    if (grant.outcome == StepOutcome::kForeign) fail_job(move_->job, "this shard does not serve all of the slots");
    return end(false);
  }
  if (move_->copy.spoiled()) return end(false);
  if (from == move_->target) {
    if (std::exchange(move_->awaits_consent, false) && grant.consent.given) {
      move_->shift_ms = shift_for_move(grant.consent, channel_.store().wall_offset_ms());
    }
    while (!move_->in_flight.empty() && move_->pieces_sent - move_->in_flight.size() < grant.piece) {
      move_->in_flight.pop_front();
    }
    restart_timeout();
    if (move_->phase != Phase::kSendingRest || has_piece() || !move_->in_flight.empty()) return;
    ensure(!awaits_stored_replies(), "slots are handed over only with the replies for their CLIENT ONCE ids");
    move_->phase = Phase::kHandingOver;
    channel_.log({.type = ShardStep::Type::kHandOver,
                  .id = move_->id,
                  .wait = move_->shift_ms.has_value(),
                  .index = grant.index,
                  .job = move_->job,
                  .shift_ms = move_->shift_ms.value_or(0)});
  } else if (move_->phase == Phase::kLocking) {
    move_->phase = Phase::kSendingRest;
    locked_token_ = group_.state().token();
    move_->copy.note_expired(channel_.store(), group_.state().breather());
    move_->copy.begin_round(true);
    move_->once_ids_sent = false;
    restart_timeout();
  }
}

void SlotMover::handed_over(const AttemptId& id, bool committed) {
  if (owns(id)) end(committed);
}

}  // namespace redraft::replica
