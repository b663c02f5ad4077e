#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/shards/cluster_client.h"
#include "tests/sim/shards/load.h"

namespace redraft::sim::shards {

// Changes the cluster through the CLUSTER commands, one at a time: adds shards, moves slots, rebalances, cancels and
// removes a shard. It looks at the nodes' states only to choose its next command.
class Operator {
 public:
  Operator(Cluster& cluster, Load& load);

  // Starts the first shards, and runs the cluster until they have met and serve all slots.
  void create_cluster();
  // Sends random commands until `finish`, whatever their replies.
  void start();
  // Runs the cluster, which must have no faults, until all shards have joined and the planned removal is done.
  void finish();
  // Runs the cluster until it has accepted a CLUSTER REBALANCE.
  void rebalance_evenly();
  // Runs the cluster until the shard's nodes have told their names, and returns one.
  [[nodiscard]] std::string name_in(Shard& shard);
  // Returns true if the outcome of a command is unknown, so that it may still take effect.
  [[nodiscard]] bool has_unanswered() const { return has_unanswered_; }
  // Checks that CLUSTER SLOTS names the leader of each slot's shard, on one node of every shard.
  void check_slots_replies();

 private:
  using Then = std::function<void(const resp::Reply&)>;

  [[nodiscard]] std::vector<Shard*> members() const;
  [[nodiscard]] Shard& any_member();
  [[nodiscard]] Shard* next_to_join() const;
  [[nodiscard]] Verdict wrong_slots(const resp::Reply& reply) const;
  void send(Shard& shard, Command command, Then then = {});
  void ask(Node& node, Command command, Then then);
  // Repeats `action` until `done` holds. Fails the run if that takes too long.
  void pursue(const std::string& goal, const std::function<bool()>& done, const std::function<void()>& action);
  // Returns whether all names of the shard's nodes are known, and otherwise asks for one.
  [[nodiscard]] bool knows_names(Shard& shard);
  [[nodiscard]] const std::string& any_name(Shard& shard);

  void act();
  void meet(Shard& shard);
  void move_slots();
  void rebalance();
  void remove_shard();

  Cluster& cluster_;
  Load& load_;
  Random random_;
  ClusterClient client_;
  std::map<std::uint64_t, std::string> names_;  // by node
  Shard* leaving_ = nullptr;
  std::string last_reply_;
  bool has_unanswered_ = false;
  bool busy_ = false;
  bool running_ = false;
};

}  // namespace redraft::sim::shards
