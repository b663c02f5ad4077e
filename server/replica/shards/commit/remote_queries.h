#pragma once

#include <cstdint>
#include <deque>
#include <map>

#include "server/replica/shards/commit/step_channel.h"

namespace redraft::replica {

// A leader's side of the requests that it answers after a read barrier, without a lock or a log entry: a command such
// as DBSIZE that is asked of all shards, and the question whether a blocking command would block.
class RemoteQueries {
 public:
  RemoteQueries(Group& group, StepChannel& channel) : group_(group), channel_(channel) {}

  // Handles kQuery and kPoll.
  void receive(ShardStep step);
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
  void answer_poll(const ShardStep& step);
  // Returns false if the query has to run again later.
  [[nodiscard]] bool answer_query(Waiting& waiting);

  Group& group_;
  StepChannel& channel_;
  std::map<AttemptId, Waiting> waiting_;
  std::deque<AttemptId> listed_keys_;  // the last KEYS commands; the requests repeated while one ran are ignored
};

}  // namespace redraft::replica
