#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "raft/types.h"
#include "tests/sim/history.h"
#include "tests/sim/node.h"

namespace redraft::sim {

// A liveness check that detects a follower that no longer receives entries. A lagging follower's commit index must
// advance within a time limit, provided that the leader does not change, the two can reach each other and both disks
// work.
class FollowersProgress {
 public:
  FollowersProgress(const Network& network, std::uint64_t bound_us) : network_(network), bound_us_(bound_us) {}

  // Call this after each event loop iteration of each node.
  [[nodiscard]] Verdict turn_over(Node& node, std::uint64_t now_us);

 private:
  // The state last observed on a node. A change to this state restarts the node's time limit for progress.
  struct Seen {
    std::uint64_t looked_at_us = 0;
    std::uint64_t since_us = 0;
    std::uint64_t life = 0;
    std::uint64_t resets = 0;
    raft::Term term;
    raft::NodeId leader;
    raft::LogIndex commit_index;
    raft::Ticket persisted;
    bool disk_works = true;
  };

  [[nodiscard]] bool is_fed(Node& follower, const Seen& seen);
  [[nodiscard]] Node* member(raft::NodeId id);

  const Network& network_;
  const std::uint64_t bound_us_;
  std::map<std::uint64_t, Node*> nodes_;  // by machine
  std::map<std::uint64_t, Seen> seen_;    // by machine
};

}  // namespace redraft::sim
