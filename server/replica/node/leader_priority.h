#pragma once

#include <cstdint>
#include <map>

#include "raft/raft.h"
#include "server/replica/peers/peers.h"

namespace redraft::replica {

// Returns whether a follower could take over at once. `earlier_commit_index` is the leader's of a second ago.
[[nodiscard]] bool is_ready_to_lead(const raft::Progress& progress, const Peers::View& peer,
                                    raft::LogIndex earlier_commit_index, std::uint64_t now_us);

// Chooses the voter to which a leader transfers its leadership because of `leader-priority`. A node that is not healthy
// reports a priority of 0, so it is never chosen.
class LeaderPriority {
 public:
  // Returns the node that should lead instead of this one, or 0. Call it once a second, in any role.
  [[nodiscard]] raft::NodeId choose(const raft::Raft& raft, const Peers& peers, std::uint64_t own_priority,
                                    std::uint64_t now_us);

 private:
  struct Candidate {
    std::uint64_t ready_since_us = 0;  // since when the node has been ready without interruption; 0 if it is not
    std::uint64_t last_transfer_us = 0;
    std::uint32_t recent_transfers = 0;  // each one doubles the time for which the node must be ready
  };

  std::map<std::uint64_t, Candidate> candidates_;  // by node id
  raft::LogIndex earlier_commit_index_;            // at the previous call
};

}  // namespace redraft::replica
