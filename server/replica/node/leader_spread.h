#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "raft/raft.h"
#include "server/replica/state/shards/shard_report.h"

namespace redraft::replica {

class Node;

// Spreads the leaders of a cluster's shards over its machines. Followers that are fit to lead volunteer once a second.
// A leader transfers its leadership to a volunteer whose machine leads at least two shards fewer than its own. Of the
// shards that want to transfer, only the one with the lowest number does, so they do not all move to the same machine.
//
// Two leaders that reach each other only through a follower both transfer their leadership. Shard links work through
// that relay, but each node's proxy port needs a direct connection to the other leader.
class LeaderSpread {
 public:
  explicit LeaderSpread(Node& node) : node_(node) {}

  // Call it once a second, in any role, while Raft runs and the cluster has several shards.
  void tick();
  // Returns whether this node is willing and fit to take over the leadership.
  [[nodiscard]] bool volunteers() const;
  // Returns the name of this node's machine.
  [[nodiscard]] std::string machine() const;
  void receive_volunteer(std::uint64_t node, std::string_view machine);

 private:
  using Reports = std::map<store::ShardId, AgedShardReport>;
  struct Volunteer {
    std::string machine;
    std::uint64_t heard_us = 0;
  };

  // Returns true while this node wants to give up the leadership because it is cut off from another leader.
  [[nodiscard]] bool leave_if_cut_off();
  [[nodiscard]] bool may_succeed(const raft::Progress& progress) const;
  void transfer_to(raft::NodeId successor, std::string_view reason);
  [[nodiscard]] raft::NodeId best_successor(const Reports& reports) const;
  [[nodiscard]] bool is_due(const Reports& reports) const;

  Node& node_;
  std::map<std::uint64_t, Volunteer> volunteers_;  // by node id
  raft::LogIndex earlier_commit_index_;            // at the previous tick
  raft::NodeId successor_;
  std::uint64_t successor_since_us_ = 0;
  std::uint64_t last_transfer_us_ = 0;
  std::uint32_t recent_transfers_ = 0;             // each one doubles the time for which a successor must be ready
  store::ShardId cut_off_from_ = store::kNoShard;  // until the transfer has begun
  std::uint64_t cut_off_us_ = 0;                   // when this node last noticed that; 0 if never
};

}  // namespace redraft::replica
