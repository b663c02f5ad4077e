#include "server/replica/clients/cross_shard/shard_gate.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/commands/feature_level.h"
#include "server/replica/clients/cross_shard/all_shards.h"

namespace redraft::replica {

namespace {

// Waiting requests are also tried again at this interval, which notices timeouts and changes of leader.
constexpr std::uint64_t kGateRetry_us = 50'000;
// A command on the whole keyspace stops new locks for this long each time that it finds some.
constexpr std::uint64_t kLockPause_us = 200'000;

// The HTTP port checks with DBSIZE that the node serves reads. One lock that stays must not make a shard unready.
bool is_health_check(const Session& session, const RequestKeys& keys) {
  return session.address().own_process && !session.proxy.active && keys.keys().empty() && !keys.writes_all_keys();
}

bool is_lock_on_keys(const store::Lock& lock) {
  return lock.blocks_keys();
}

bool is_lock_on_definitions(const store::Lock& lock) {
  return !lock.keys.empty() && lock.keys.back() == kWiderScopeKey;
}

}  // namespace

ShardGate::ShardGate(const ClientServices& services, CommitProtocol& protocol, ReadyQueue& ready, Redirects& redirects)
    : ClientComponent(services), protocol_(protocol), ready_(ready), redirects_(redirects) {}

// Returns true if a lock that `matters` was taken up to the log index and is not stuck.
bool ShardGate::has_recent_lock(bool (*matters)(const store::Lock&), std::uint64_t index) const {
  const StepChannel& channel = protocol_.channel();
  return std::ranges::any_of(channel.shards().locks.all(), [&](const auto& held) {
    const auto& [id, lock] = held;
    if (lock.index > index || !matters(lock)) return false;
    return channel.age_us(id, lock) < LockAges::kStuck_us || planted::is(planted::Bug::kScanWaitsForStuckLock);
  });
}

// A request that may write must also wait for the locks that are not applied yet: those that this leader has proposed,
// and those in the entries of earlier terms.
ShardGate::Passage ShardGate::decide(const RequestKeys& keys, ShardWait::Start& wait, std::uint64_t request,
                                     bool may_write) {
  if (wait.request != request) wait = {request, now_.monotonic_us, state_.applied().value};
  const store::ShardState& shards = state_.store()->shards();
  const RequestKeys::Verdict verdict = keys.check(shards, 0);
  bool locked = verdict == RequestKeys::Verdict::kLocked ||
                (keys.uses_all_keys() && has_recent_lock(is_lock_on_keys, wait.index));
  if (locked) protocol_.participant().lock_was_met();
  if (may_write && shards.several && group_.leading()) {
    const store::LockTable& proposed = protocol_.participant().proposed();
    const bool only_reads_all = keys.keys().empty() && !keys.writes_all_keys();
    locked = locked || !protocol_.serving() || (!only_reads_all && keys.any_locked(proposed, 0));
  }
  const bool waits = locked && now_.monotonic_us < wait.time_us + kWaitMax_us;
  if (keys.writes_all_keys()) {
    const bool is_doomed =
        protocol_.channel().stuck_locks().blocks_any() && !planted::is(planted::Bug::kLockForDoomedAttempt);
    protocol_.participant().pause_until(waits && !is_doomed ? now_.monotonic_us + kLockPause_us : 0);
  }
  if (locked) return waits ? Passage::kWait : Passage::kTimedOut;
  return verdict == RequestKeys::Verdict::kForeign ? Passage::kForeign : Passage::kPass;
}

bool ShardGate::meets_pause() {
  if (!pauses_writes()) return false;
  protocol_.pauses().note_waiting_write();
  return true;
}

ShardGate::Passage ShardGate::admit(Session& session, const commands::Command& command, const RequestKeys& keys) {
  if (is_health_check(session, keys)) return Passage::kPass;
  Passage passage = decide(keys, session.shard_wait.next, session.command_number, true);
  // Clients of another shard may already have seen a change of the functions that is still locked here.
  if (keys.calls_functions() && passage == Passage::kPass &&
      has_recent_lock(is_lock_on_definitions, session.shard_wait.next.index)) {
    passage = Passage::kWait;
  }
  if (passage == Passage::kPass && !command.is(commands::kReadonly) && meets_pause()) passage = Passage::kWait;
  if (passage == Passage::kWait) {
    session.hold(Hold::kShards);
    held_.push_back(session.id());
  }
  return passage;
}

std::uint8_t ShardGate::level_for_scan() const {
  if (all_shards_have(Feature::kSmallCursors, protocol_.network())) return state_.applied_level();
  return std::min<std::uint8_t>(state_.applied_level(), first_level_with(Feature::kSmallCursors) - 1);
}

bool ShardGate::admits_run(Session& session) {
  const store::ShardState& shards = state_.store()->shards();
  if (!is_unlocked(shards) || has_reads_before_lock(session)) return false;
  if (!shards.several || !group_.leading()) return true;
  return protocol_.serving() && protocol_.participant().proposed().empty() && !pauses_writes();
}

bool ShardGate::has_reads_before_lock(Session& session) {
  const std::uint64_t locks_proposed = protocol_.participant().proposed_count();
  if (session.pending.size() == session.writes.pending) session.shard_wait.locks_proposed = locks_proposed;
  return session.shard_wait.locks_proposed != locks_proposed;
}

bool ShardGate::hold_behind_reads(Session& session) {
  if (!has_reads_before_lock(session)) return false;
  session.hold(Hold::kOrder);
  return true;
}

ShardGate::Passage ShardGate::admit_sharded_read(Session& session, const Pending& read, Arguments arguments) {
  // A script that was dispatched before an earlier request turned out to be misrouted must not overtake that request.
  if (read.tries && session.proxy.misrouted) {
    Redirects::write_after_misrouted(session.writer());
    return Passage::kForeign;
  }
  read_keys_.clear();
  if (read.command->id == commands::CommandId::kExec) {
    read_keys_.add_watched(arguments[1]);
    read_keys_.add_queued(arguments[2]);
  } else {
    read_keys_.add_command(*read.command, arguments);
  }
  // A leader has applied every lock that it has granted, so a read of the whole keyspace has waited for all the locks
  // that matter when it was dispatched.
  if ((read_keys_.keys().empty() && read.settled) || is_health_check(session, read_keys_)) return Passage::kPass;
  ShardWait::Start& wait = session.shard_wait.read;
  Passage passage = decide(read_keys_, wait, read.number, read.tries);
  if (passage == Passage::kPass && read.tries && meets_pause()) passage = Passage::kWait;
  const bool is_locked = passage == Passage::kWait || passage == Passage::kTimedOut;
  if (is_locked && planted::is(planted::Bug::kReadOfLockedKey)) passage = Passage::kPass;
  if (passage == Passage::kWait && read.settled) passage = Passage::kTimedOut;
  if (passage == Passage::kWait) {
    readers_.push_back(session.id());
    return passage;
  }
  wait = {};  // a blocked XREAD runs again later, and then starts a new wait
  if (passage == Passage::kTimedOut) session.writer().error(kLockedError);
  if (passage == Passage::kForeign) redirects_.redirect_to_slot(session, read_keys_.first()->slot, session.writer());
  return passage;
}

bool ShardGate::holds_search(Session& session, const Pending& search) {
  const store::LockTable& locks = state_.store()->shards().locks;
  if (locks.empty()) return false;
  ShardWait::Start& wait = session.shard_wait.read;
  if (wait.request != search.number) wait = {search.number, now_.monotonic_us, state_.applied().value};
  if (!has_recent_lock(is_lock_on_definitions, wait.index)) return false;
  readers_.push_back(session.id());
  return true;
}

void ShardGate::release(const std::function<void(Session&)>& run_reads) {
  const bool due = work_is_left() || (any_waiting() && now_.monotonic_us >= released_us_ + kGateRetry_us);
  lock_changes_ = protocol_.lock_changes();
  if (!due) return;
  released_us_ = now_.monotonic_us;
  std::vector<SessionId> readers = std::exchange(readers_, {});
  std::ranges::sort(readers);
  readers.erase(std::unique(readers.begin(), readers.end()), readers.end());
  for (const SessionId id : readers) {
    if (Session* const session = sessions_.find(id)) run_reads(*session);
  }
  for (const SessionId id : std::exchange(held_, {})) {
    Session* const session = sessions_.find(id);
    // If the request has been consumed meanwhile, the hold is that of a cross-shard command which is committing.
    const bool still_waits = session != nullptr && session->shard_wait.next.request > session->command_number;
    if (still_waits) ready_.resume(*session, Hold::kShards);
  }
}

}  // namespace redraft::replica
