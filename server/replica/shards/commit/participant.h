#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "server/replica/shards/commit/lock_checks.h"
#include "server/replica/shards/commit/step_channel.h"

namespace redraft::replica {

// A leader's side of the attempts that use its shard's keys: it queues and logs their lock requests, answers once the
// entries are applied, and asks the coordinator about locks that stay too long. The locks themselves are replicated, so
// a new leader continues where this one stops.
class Participant {
 public:
  Participant(Group& group, Host& host, StepChannel& channel) : group_(group), host_(host), channel_(channel) {}

  // Handles kLock, kImport, kUnlock and kAbort.
  void receive(ShardStep step);
  void step_applied(const ShardStep& step, StepOutcome outcome, std::string_view result);
  void locks_changed() { queue_is_stale_ = true; }
  // Call it when a request has to wait for a lock. It makes a deferred Unlock due.
  void lock_was_met();
  void turn();
  // Drops what belongs to a term as the leader.
  void reset();
  [[nodiscard]] bool work_is_left() const { return queue_is_stale_ && !queue_.empty(); }

  [[nodiscard]] LockChecks& checks() { return checks_; }
  // The locks that this leader has proposed and not applied yet, and how many it has ever proposed.
  [[nodiscard]] const store::LockTable& proposed() const { return proposed_; }
  [[nodiscard]] std::uint64_t proposed_count() const { return proposed_count_; }
  // Grants no locks until that time, so that a command that needs all keys gets its turn.
  void pause_until(std::uint64_t monotonic_us) { paused_until_us_ = monotonic_us; }
  // Grants no locks while a read of all shards needs a state without them. The queue is served when the pause ends.
  void pause_for_reads(bool paused);
  [[nodiscard]] bool has_queue() const { return !queue_.empty(); }

 private:
  struct Queued {
    ShardStep step;
    std::uint64_t until_us = 0;
  };

  void request_lock(ShardStep step);
  void note_purpose(const ShardStep& step);
  [[nodiscard]] bool conflicts(const ShardStep& step, const store::Lock& lock, const store::LockTable& locks) const;
  [[nodiscard]] bool is_blocked(const ShardStep& step, const store::Lock& lock) const;
  // Proposes the lock or refuses it. Returns false if the request has to wait.
  [[nodiscard]] bool try_lock(const ShardStep& step, const store::Lock& lock);
  [[nodiscard]] bool refuse_if_stuck(const ShardStep& request, const store::Lock& lock);
  void grant(const ShardStep& request, StepOutcome outcome, std::string_view error = {});
  void request_import(const ShardStep& step);
  void request_unlock(const ShardStep& step);
  [[nodiscard]] bool is_lock_of_lost_group(const AttemptId& id);
  void request_abort(const ShardStep& step);
  void finish(const AttemptId& id, std::string_view replies);
  void finish_published();
  void keep_replies(const AttemptId& id, std::string_view replies);
  void serve_queue();
  void check_old_locks();

  Group& group_;
  Host& host_;
  StepChannel& channel_;

  std::deque<Queued> queue_;       // the requests that wait for a lock, oldest first
  store::LockTable queued_locks_;  // what they wait for; later requests do not overtake them
  bool queue_is_stale_ = false;
  std::uint64_t paused_until_us_ = 0;
  bool paused_for_reads_ = false;
  std::map<AttemptId, std::uint64_t> unlock_barriers_;  // the read rounds of `is_lock_of_lost_group`
  std::uint64_t wanted_until_us_ = 0;                   // until then no Unlock is deferred
  store::LockTable proposed_;
  LockChecks checks_{group_, channel_, proposed_};
  std::uint64_t proposed_count_ = 0;
  std::map<AttemptId, std::uint64_t> proposed_us_;  // when a Lock or Unlock that is not applied yet was proposed
  std::map<AttemptId, std::uint64_t> ask_at_us_;    // for the locks in the state
  std::uint64_t check_at_us_ = 0;
  // Every node records these properties of the attempts that hold locks. The sets may include attempts that have ended.
  std::set<AttemptId> never_committing_;  // those of backups
  std::set<AttemptId> calling_functions_;

  // The replies of recent parts. Every node keeps them, in case the coordinator has to ask a new leader.
  std::map<AttemptId, std::string> replies_;
  std::deque<AttemptId> replies_order_;
  std::size_t replies_bytes_ = 0;
  std::map<AttemptId, std::uint64_t> publishing_;  // the number of each part's last message in the MessageOutbox
};

}  // namespace redraft::replica
