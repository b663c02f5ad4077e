#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/shards/cluster.h"
#include "tests/sim/shards/load.h"

namespace redraft::sim::shards {

// Injects the faults of a plan: at random times, and aimed at elections and at the steps of the commit protocol.
class Faults final : public Cluster::Listener {
 public:
  Faults(Cluster& cluster, Load& load) : cluster_(cluster), load_(load), random_(cluster.random.next()) {}

  void start();
  // Ends all faults, and starts the nodes that are down.
  void heal();

  // Cluster::Listener
  void elected(Shard& shard) override;
  void proposed(Shard& shard, Node& leader, raft::LogIndex index, const std::string& step) override;
  void turn_over(Node& node) override;
  void frame_sent(Node& node, const replica::Frame& frame) override;

 private:
  using Paths = std::vector<std::pair<std::uint64_t, std::uint64_t>>;
  // A leader that fails as soon as it has applied an entry.
  struct Doomed {
    Shard* shard = nullptr;
    Node* leader = nullptr;
    raft::LogIndex index;
  };

  void recur(FaultKind kind, std::uint64_t mean_ms);
  void count(FaultKind kind, const Node& node);
  void inject(FaultKind kind, Shard& shard, Node& node);
  void inject_in_network(FaultKind kind, Shard& shard, Node& node);
  void echo_later();
  void strike_leader(Shard& shard, Node& leader);
  void depose_unnoticed(Shard& shard);
  void hide_decision_from_successor(Shard& shard, Node& leader);
  void hide_decision_from_participants(Shard& shard, Node& leader);

  [[nodiscard]] Shard& any_shard() { return *cluster_.shards()[random_.below(cluster_.shards().size())]; }
  [[nodiscard]] Node& leader_or_any(Shard& shard);
  [[nodiscard]] std::uint64_t duration_us() { return random_.skewed(100, 3'000) * kMillisecond_us; }
  [[nodiscard]] static Paths paths_between(const Node& node, const Shard& shard);
  [[nodiscard]] Paths paths_to_other_shards(const Node& node, const Shard& own);

  void crash(Shard& shard, Node& node, bool power, std::uint64_t down_us);
  void pause(Node& node, std::uint64_t time_us);
  void stall_disk(Node& node, std::uint64_t time_us);
  void cut(const Paths& paths, std::uint64_t time_us);
  void slow_down(const Paths& paths, std::uint64_t delay_us, std::uint64_t time_us);
  void slow_down_commits(Shard& shard);
  void shift_clocks(Shard& shard);

  Cluster& cluster_;
  Load& load_;
  Random random_;
  std::set<FaultKind> armed_;                   // aimed faults that wait for their event
  std::map<std::string, std::uint64_t> steps_;  // how often each step was proposed
  std::optional<Doomed> doomed_;
  std::set<std::uint64_t> slow_successors_;  // the numbers of the shards whose next term starts slowly
  // Until `echo_until_us_`, every message between shards arrives again after `echo_us_`.
  std::uint64_t echo_until_us_ = 0;
  std::uint64_t echo_us_ = 0;
};

}  // namespace redraft::sim::shards
