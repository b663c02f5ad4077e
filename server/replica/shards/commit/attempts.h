#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/replica/session_id.h"
#include "server/replica/shards/commit/coordinator.h"
#include "server/replica/shards/commit/step_channel.h"
#include "server/replica/shards/link/link_window.h"

namespace redraft::replica {

// The rounds of requests that this leader sends for its clients' cross-shard commands. It repeats requests that get no
// answer, and collects the answers. The clients' side decides what to ask, and whether to try again.
//
// An attempt takes no locks while it is likely to fail. If a shard is unreachable, has not answered an earlier request
// for a lock, or has refused the same request because of a stuck lock, that shard is asked first and alone.
class Attempts {
 public:
  using Requests = std::map<ShardId, ShardStep>;
  static constexpr std::uint64_t kPatience_us = 1'000'000;

  enum class State : std::uint8_t {
    kAsking,
    kAnswered,    // every shard has answered with kOk
    kRefused,     // a shard has answered with `refusal`
    kSilent,      // a shard has not answered in time, or this node no longer leads
    kCommitting,  // the commit has been proposed
    kCommitted,
  };
  enum class Obstacle : std::uint8_t {
    kNone,
    kOwnQuorum,  // whole shards are to be locked, and would stay locked if this leader has lost its quorum
    kSilence,
    kStuckLock,
    kUnreachable,
  };
  struct Part {
    ShardStep request;
    bool sent = false;
    // Requests with an obstacle are sent one at a time, the greatest obstacle first, and before all others.
    Obstacle obstacle = Obstacle::kNone;
    std::optional<ShardStep> answer = {};
    std::optional<std::string> replies = {};  // of the shard's commands, after the commit; empty if they are lost
  };
  struct Attempt {
    SessionId owner = kNoSession;
    State state = State::kAsking;
    StepOutcome refusal = StepOutcome::kOk;
    std::string refusal_reply = {};   // with kUnacceptable: what the client gets
    std::uint64_t refusal_token = 0;  // if that is the reply of an earlier run: its fencing token
    std::uint64_t refusal_bytes = 0;  // with kTooLarge: the answer's `max_bytes`
    bool met_stuck_lock = false;
    std::map<ShardId, Part> parts = {};
    std::uint64_t patience_us = 0;
    std::uint64_t repeat_at_us = 0;
    std::uint64_t silent_at_us = 0;
    std::uint64_t delay_us = 0;  // the longest LinkWindow::delay_us during the attempt
    bool defer_parts = false;
    std::set<ShardId> paused = {};  // the shards that were asked to pause their locks for a count
  };

  Attempts(StepChannel& channel, Coordinator& coordinator, const LinkWindow& window)
      : channel_(channel), coordinator_(coordinator), window_(window) {}

  // Sends the requests. Requests with `wait` are sent one after the other in ascending order of the shards, so that an
  // attempt waits at a shard only while it holds no lock at a higher one. This rules out deadlocks. The attempt
  // ends as kSilent when no answer has come for `patience_us`. Shards that are reachable also get the time that the
  // large requests in the window may take.
  [[nodiscard]] AttemptId begin(SessionId owner, Requests requests, std::uint64_t patience_us = kPatience_us);
  // Starts the next round of an attempt that has taken no locks.
  void ask_again(const AttemptId& id, Requests requests);
  // With `defer_parts`, nobody waits for the other shards' parts, which may therefore wait to share a log entry.
  void mark_committing(const AttemptId& id, bool defer_parts = false);
  // Ends an attempt, and aborts it unless it has committed.
  void end(const AttemptId& id);
  [[nodiscard]] const Attempt& at(const AttemptId& id) const { return attempts_.at(id); }
  // Returns the owners of the attempts whose state has changed, or that have got replies.
  [[nodiscard]] std::vector<SessionId> take_changed() { return std::exchange(changed_, {}); }
  [[nodiscard]] bool any_changed() const { return !changed_.empty(); }

  // Handles kGrant, kValues and kConfirmed.
  void answered(ShardId from, ShardStep answer);
  void committed(const AttemptId& id, std::string_view own_replies);
  void finished(ShardId from, const AttemptId& id, std::string_view replies);
  // Handles the applied Done entry, from which a former leader gets the replies that went to its successor.
  void done(const ShardStep& entry);
  void turn();
  void reset();

 private:
  [[nodiscard]] Obstacle obstacle_to(ShardId shard, const ShardStep& request) const;
  // Updates the obstacles. Returns true if the request was refused because of a stuck lock.
  [[nodiscard]] bool note_grant(ShardId from, const Part& part, const ShardStep& grant);
  [[nodiscard]] bool is_overdue(const Attempt& attempt) const;
  void time_out(Attempt& attempt);
  void send_unanswered(Attempt& attempt);
  void settle(Attempt& attempt, State state);

  StepChannel& channel_;
  Coordinator& coordinator_;
  const LinkWindow& window_;
  std::map<AttemptId, Attempt> attempts_;
  std::vector<SessionId> changed_;
  std::set<ShardId> silent_;  // the shards that have not answered any request for a lock since one has timed out
  // The requests that have met a stuck lock, by shard and digest, and until when each is remembered.
  std::map<std::pair<ShardId, std::uint32_t>, std::uint64_t> stuck_until_us_;
  std::uint64_t forget_stuck_us_ = 0;
};

}  // namespace redraft::replica
