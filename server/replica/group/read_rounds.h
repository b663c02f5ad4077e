#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "raft/types.h"
#include "server/replica/session_id.h"

namespace redraft::replica {

// Read barriers (ReadIndex, thesis 6.4): all reads that arrive while a round is under way share the next one. A round
// is passed when Raft has named its index and that index is applied here. Rounds pass in order.
class ReadRounds {
 public:
  // The session has one more read waiting; returns the round that it waits for. All the reads that it sends in a row
  // list it once.
  std::uint64_t join(SessionId session);
  // The round to ask Raft for now, or 0: nobody waits, or one is under way.
  [[nodiscard]] std::uint64_t begin();
  // Raft answered: everything up to `index` must be applied first. `by_lease`: without asking anybody.
  void confirmed(std::uint64_t round, raft::LogIndex index, bool by_lease);

  struct Round {
    std::uint64_t number = 0;
    bool confirmed = false;
    bool by_lease = false;
    raft::LogIndex index;
    std::vector<SessionId> sessions;
  };
  // Sessions whose round is passed at `applied`, the next one first; `served` takes that. Empty: there is none.
  [[nodiscard]] std::span<const SessionId> ready(raft::LogIndex applied);
  void served() { ++served_; }
  // Takes everything, confirmed or not, when leadership is lost.
  [[nodiscard]] std::vector<Round> take_all();

  [[nodiscard]] std::uint64_t passed() const { return passed_; }
  // Reads of this round and those before it rest on the word of a quorum, later ones that passed on a lease.
  [[nodiscard]] std::uint64_t passed_by_quorum() const { return passed_by_quorum_; }
  [[nodiscard]] bool waiting() const { return !gathering_.empty() || !under_way_.empty(); }

 private:
  [[nodiscard]] bool take_passed(raft::LogIndex applied);

  std::vector<SessionId> gathering_;
  std::deque<Round> under_way_;  // at most one unconfirmed
  std::vector<SessionId> passing_;
  std::size_t served_ = 0;  // of them
  std::vector<std::vector<SessionId>> spare_;
  std::uint64_t next_ = 1;
  std::uint64_t passed_ = 0;
  std::uint64_t passed_by_quorum_ = 0;
};

}  // namespace redraft::replica
