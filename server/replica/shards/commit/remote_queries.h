#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "server/replica/shards/commit/step_channel.h"
#include "server/replica/shards/commit/write_pauses.h"

namespace redraft::replica {

// The state of a shard's cross-shard requests when it answered DBSIZE or KEYS. It travels in the field `readiness`.
struct LockActivity {
  std::uint64_t term = 0;
  std::uint64_t changes = 0;              // LockTable::changes
  std::vector<AttemptId> locked = {};     // the attempts that hold locks here
  std::vector<AttemptId> committed = {};  // those whose parts this shard still delivers
  std::uint64_t writes = 0;               // Store::change_count, if the query has `fetch`

  void fields(auto& codec) { codec(term, changes, locked, committed, store::if_set(writes)); }
};

// A leader's side of the requests that it answers after a read barrier, without a lock or a log entry: a command such
// as DBSIZE that is asked of all shards, and the question whether a blocking command would block.
//
// A kQuery with `last` is answered with a LockActivity. A later kConfirm with `last` and that activity succeeds if no
// lock has been taken or released since. A kConfirm with `wait` instead pauses new locks until the attempt's kAbort,
// and is answered when the present ones have ended. The answer to SCRIPT EXISTS has the scripts in `keys`, and the
// leader first caches those in the request's `keys`.
//
// With `fetch` (kPausesForReads), the confirmation and the pause cover all writes. A kQuery then ends its attempt's
// pause, and its answer has `last` if that pause has lasted until then.
class RemoteQueries {
 public:
  RemoteQueries(Group& group, StepChannel& channel, WritePauses& pauses)
      : group_(group), channel_(channel), pauses_(pauses) {}

  // Sets the function that writes this node's own reply to INFO, which follows the counts of keys in the answer.
  void answer_info_with(std::function<void(const commands::Context& query)> write) { write_info_ = std::move(write); }

  // Handles kQuery, kPoll, and kConfirm with a wider scope.
  void receive(ShardStep step);
  void end_pause(const AttemptId& id);
  void turn();
  void reset();
  [[nodiscard]] bool work_is_left() const;

 private:
  struct Waiting {
    ShardStep step;
    std::uint64_t round = 0;
    std::uint64_t index = 0;  // a query waits for the locks that were taken up to this log index
    std::uint64_t until_us = 0;
    std::uint64_t batch = 0;  // a query that has met an expiry which is not committed waits for this batch
  };

  [[nodiscard]] bool may_run(const Waiting& waiting) const;
  [[nodiscard]] bool has_recent_lock(std::uint64_t until_index) const;
  [[nodiscard]] LockActivity lock_activity(bool with_writes) const;
  void confirm(const ShardStep& step);
  void answer_poll(const ShardStep& step);
  // Returns false if the query has to run again later.
  [[nodiscard]] bool answer_query(Waiting& waiting);

  Group& group_;
  StepChannel& channel_;
  WritePauses& pauses_;
  std::function<void(const commands::Context&)> write_info_;
  std::map<AttemptId, Waiting> waiting_;
  std::deque<AttemptId> listed_keys_;  // the last KEYS commands; the requests repeated while one ran are ignored
};

}  // namespace redraft::replica
