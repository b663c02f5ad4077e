#pragma once

#include <cstdint>

#include "raft/types.h"

namespace redraft::replica {

class Node;

// Transfers the leadership away from a node that HealthCheck finds degraded. Every member follows the back-off, so a
// fault that moves along with the leadership causes fewer and fewer transfers.
class DegradedLeader {
 public:
  explicit DegradedLeader(Node& node) : node_(node) {}

  // Call it once a second after HealthCheck::tick, in any role.
  void tick();
  // Returns true while leader-priority and leader-spread must not make this node the leader.
  [[nodiscard]] bool avoids_leading() const;

 private:
  [[nodiscard]] bool is_enabled() const;
  void follow_leader();
  void back_off();
  [[nodiscard]] raft::NodeId choose_successor() const;

  Node& node_;
  raft::LogIndex earlier_commit_index_;   // at the previous tick
  raft::NodeId leader_;                   // the last one that was known
  std::uint64_t leader_degraded_us_ = 0;  // when a leader was last degraded
  std::uint32_t recent_transfers_ = 0;    // of the whole group; each one doubles the time until the next
  std::uint64_t next_transfer_us_ = 0;
  std::uint32_t own_transfers_ = 0;  // each one doubles the time for which this node avoids leading
  std::uint64_t avoids_until_us_ = 0;
};

}  // namespace redraft::replica
