#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "server/replica/shards/map/control_requests.h"

namespace redraft::replica {

class Membership;

// Carries out CLUSTER REPLICATE, by which a node of a shard without slots becomes a member of another shard. The node
// leaves its group, is added to the other as a learner, and then replaces its log and state without a restart.
class GroupChange {
 public:
  using Finish = std::function<void(const std::string& error)>;

  // The node's identity in its new group.
  struct Destination {
    ClusterId group{};
    std::uint64_t node = 0;
    raft::Incarnation incarnation;
    std::vector<PeerAddress> members = {};
  };

  // What the rest of the node does for a change, in this order.
  class Node {
   public:
    virtual ~Node() = default;
    // Stops serving as a member of the old group.
    virtual void retire() = 0;
    // Returns true when no work that concerns the old group is left.
    [[nodiscard]] virtual bool is_retired() const = 0;
    // Discards the log and the state, and starts Raft in the new group once the new identity is durable.
    virtual void enter_group(const Destination& destination) = 0;
    // The state has caught up with the time at which this node was added.
    virtual void group_entered() = 0;
  };

  GroupChange(const Settings& settings, Host& host, Peers& peers, Membership& membership, ShardMap& map,
              ShardCalls& calls, Group& group, Node& node);

  // `finish` receives the error reply, or an empty string for +OK, in a later event loop iteration.
  void replicate(std::string_view master, const Finish& finish);

 private:
  // A change in progress.
  struct Move {
    ShardId target = store::kNoShard;
    std::string name;
    raft::Incarnation incarnation;
    Finish finish;
  };

  [[nodiscard]] std::string refusal(std::string_view master) const;
  [[nodiscard]] control::AddLearner learner_request(const Move& move, bool only_check) const;
  void leave_group(const Move& move);
  void become_learner(const Move& move);
  void enter_group(const Move& move, std::uint64_t node, const ShardDescription& target);
  void add_learner(const control::AddLearner& request, const ShardCalls::Answer& answer);

  const Settings& settings_;
  Host& host_;
  Peers& peers_;
  Membership& membership_;
  ShardMap& map_;
  ShardCalls& calls_;
  Group& group_;
  Node& node_;
  bool moving_ = false;
};

}  // namespace redraft::replica
