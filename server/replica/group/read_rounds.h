#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "raft/types.h"
#include "server/replica/session_id.h"

namespace redraft::replica {

// Read barriers (ReadIndex, thesis 6.4). Reads that arrive while no round can begin share the next one. A round has
// passed when Raft has confirmed its index and this node has applied that index. Rounds pass in order.
class ReadRounds {
 public:
  // Lets a round begin this long after the previous one, even if that is unconfirmed. 0: one round at a time.
  void set_overlap_interval(std::uint64_t interval_us) { overlap_interval_us_ = interval_us; }

  // Adds a read of this session to the next round, and returns the number of that round. Consecutive reads of one
  // session list it only once.
  std::uint64_t join(SessionId session) {
    if (gathering_.empty() || gathering_.back() != session) gathering_.push_back(session);
    return next_;
  }
  // Returns the earliest monotonic time at which the next round may begin. Returns UINT64_MAX if no read is waiting, or
  // if a round in flight must be confirmed first.
  [[nodiscard]] std::uint64_t begin_at_us() const;
  // Returns the number of the round to request from Raft now, or 0 if there is none.
  [[nodiscard]] std::uint64_t begin(std::uint64_t now_us);
  // Raft has confirmed the round, which passes once `index` is applied. `by_lease`: no other node was asked.
  void confirmed(std::uint64_t round, raft::LogIndex index, bool by_lease);

  struct Round {
    std::uint64_t number = 0;
    bool confirmed = false;
    bool by_lease = false;
    raft::LogIndex index;
    std::vector<SessionId> sessions;
  };
  // Returns the sessions whose round has passed at the index `applied`, in order. `served` removes the first one.
  [[nodiscard]] std::span<const SessionId> ready(raft::LogIndex applied);
  void served() { ++served_; }
  // Adds a session to those that `ready` returns, because its reads no longer need their round.
  void add_ready(SessionId session) { passing_.push_back(session); }
  // Removes and returns all rounds, confirmed or not. Call it when the leader changes.
  [[nodiscard]] std::vector<Round> take_all();

  [[nodiscard]] std::uint64_t passed() const { return passed_; }
  // The newest passed round that a quorum confirmed. Later passed rounds were confirmed by a lease.
  [[nodiscard]] std::uint64_t passed_by_quorum() const { return passed_by_quorum_; }
  [[nodiscard]] bool waiting() const { return !gathering_.empty() || !in_flight_.empty(); }

 private:
  [[nodiscard]] bool take_passed(raft::LogIndex applied);

  std::vector<SessionId> gathering_;
  std::deque<Round> in_flight_;  // begun and not passed yet
  std::size_t unconfirmed_ = 0;  // the number of rounds in `in_flight_` that Raft has not confirmed
  std::uint64_t overlap_interval_us_ = 0;
  std::uint64_t last_begin_us_ = 0;
  std::vector<SessionId> passing_;
  std::size_t served_ = 0;  // the number of sessions in `passing_` that are served
  std::vector<std::vector<SessionId>> spare_;
  std::uint64_t next_ = 1;
  std::uint64_t passed_ = 0;
  std::uint64_t passed_by_quorum_ = 0;
};

}  // namespace redraft::replica
