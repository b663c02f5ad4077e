#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "server/replica/shards/commit/step_channel.h"

namespace redraft::replica {

// Brings the attempts that this shard coordinates to an end, including those of its earlier leaders: it delivers
// decisions, aborts attempts that have none, and answers the participants' questions.
//
// An attempt is undecided while it is open or closing here, or holds a lock on this shard. It has committed if the
// state has its decision. In every other case it has aborted, or has ended on all shards.
class Coordinator {
 public:
  Coordinator(Group& group, StepChannel& channel) : group_(group), channel_(channel) {}

  [[nodiscard]] AttemptId open();
  // Ends an attempt, and aborts it on `shards` unless it commits. If its commit has been proposed, this shard's log
  // decides that: the commit needs this shard's lock, which the abort releases.
  void close(const AttemptId& id, std::vector<ShardId> shards, bool commit_proposed);
  // Ends an attempt that has committed or has taken no locks.
  void forget(const AttemptId& id) { open_.erase(id); }
  // Lets the participants of an attempt that has just committed defer their Unlock entries.
  void defer_parts(const AttemptId& id) { deliveries_[id].deferred = true; }
  // Call it when this shard has applied an Abort entry.
  void abort_applied(const AttemptId& id);

  void asked(ShardId from, const ShardStep& question);
  void finished(ShardId from, const ShardStep& answer);
  void turn();
  void reset();
  [[nodiscard]] bool work_is_left() const { return has_news_; }

 private:
  struct Delivery {
    std::map<ShardId, std::string> finished;  // with their replies, if the Done entry will carry them
    std::uint64_t repeat_at_us = 0;
    std::uint64_t done_batch = 0;  // has the Done entry, which may be large, and is repeated only if it is lost
    bool deferred = false;
  };
  // An attempt that has ended after its commit was proposed. Its Lock and Commit entries may not be applied yet, so the
  // outcome is known only when the Abort entry that follows them is.
  struct Closing {
    std::vector<ShardId> participants;
    std::uint64_t repeat_at_us = 0;
  };

  [[nodiscard]] bool logs_replies(const AttemptId& id, const store::Decision& decision) const;
  void send_abort(ShardId to, const AttemptId& id, std::uint64_t index = 0);
  void send_unlock(ShardId to, const AttemptId& id, const store::Decision& decision, const Delivery& delivery);
  void deliver(const AttemptId& id, const store::Decision& decision);

  Group& group_;
  StepChannel& channel_;
  std::uint64_t last_number_ = 0;
  std::set<AttemptId> open_;
  std::map<AttemptId, Closing> closing_;
  std::map<AttemptId, Delivery> deliveries_;
  bool has_news_ = false;
};

}  // namespace redraft::replica
