#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/store/shard_state.h"
#include "tests/sim/shards/atomicity.h"
#include "tests/sim/shards/node_relays.h"
#include "tests/sim/shards/plan.h"
#include "tests/sim/shards/proxy_port.h"

namespace redraft::sim::shards {

class Cluster;

// The machines of one Raft group, and what the simulation has observed of them.
class Shard final : public Node::Watcher {
 public:
  // A summary of the newest state that any member has applied.
  struct Newest {
    std::uint64_t index = 0;
    std::uint64_t node = 0;
    store::ShardId id = store::kNoShard;
    bool member = false;
    store::SlotSet served;
    store::SlotSet unlocked;  // the served slots that are not locked for a move
  };

  Shard(Cluster& cluster, std::uint64_t number);

  // Returns the position in the simulation, from 1. The cluster gives the shard its own id.
  [[nodiscard]] std::uint64_t number() const { return number_; }
  [[nodiscard]] std::string name() const;
  [[nodiscard]] const std::vector<std::unique_ptr<Node>>& nodes() const { return nodes_; }
  [[nodiscard]] Node& any_node(Random& random) const { return *nodes_[random.below(nodes_.size())]; }
  [[nodiscard]] Node* leader() const;
  [[nodiscard]] const Newest& newest() const { return newest_; }
  [[nodiscard]] Observer& observer() { return observer_; }
  // Returns how much the shard's logical clock has gained on true time between two moments, at most.
  [[nodiscard]] std::uint64_t clock_gain_us(std::uint64_t from_us, std::uint64_t until_us) const;
  // Returns the shard's wall time minus true time at its first entry from that moment on, or else at its last one.
  [[nodiscard]] std::int64_t wall_error_us(std::uint64_t at_us) const;

  void start_nodes();
  void restart_later(Node& node, std::uint64_t delay_us);
  // Ends the processes for good, after the shard has left the cluster.
  void retire();
  [[nodiscard]] bool retired() const { return retired_; }
  // Stops the processes and destroys the Raft group. The machines may restart as other groups. Those are not tracked,
  // so `newest` still returns the state of the lost group.
  void lose();
  // Lets other shards take the slots of the lost group, as they may once a copy continues its moves.
  void release_slots() { newest_.unlocked = {}; }

  // Node::Watcher
  void started(Node& node, const replica::Recovered& recovered) override;
  void turn_over(Node& node) override;
  void ended(Node& node, const std::string& reason) override;
  void cannot_start(Node& node, const Error& error) override;
  void frame_sent(Node& node, const replica::Frame& frame) override;
  void entries_written(const std::vector<raft::Entry>& entries) override;
  void client_known(Node&, std::uint64_t, std::uint64_t) override {}
  void read_ran(Node&, std::uint64_t, std::uint64_t, const replica::ReadPlace&) override {}
  void lost_process(Node& node) override;
  bool dies_of_poison(Node&) override { return true; }

 private:
  struct ClockSample {
    std::uint64_t true_us = 0;
    std::int64_t ahead_us = 0;  // the logical clock minus true time
    std::int64_t wall_offset_us = 0;
  };

  [[nodiscard]] replica::Settings settings_of(std::uint64_t member) const;
  void report(const Verdict& broken);
  void note_state(Node& node, const store::Store& store);
  // `leader` is null if the node that proposed the entry no longer leads.
  void note_proposal(Node* leader, const raft::Entry& entry);

  Cluster& cluster_;
  const std::uint64_t number_;
  std::vector<std::unique_ptr<Node>> nodes_;
  Observer observer_;
  Newest newest_;
  std::map<raft::Term, raft::LogIndex> last_proposed_;
  std::vector<ClockSample> clock_samples_;  // one for each proposed entry
  bool retired_ = false;
  bool lost_ = false;
};

// The shards of one run, with their network and virtual time.
class Cluster {
 public:
  // Is told of the events at which faults are aimed. It must not end a process during the call.
  class Listener {
   public:
    virtual ~Listener() = default;
    // A process has loaded `store`, and has not applied any entry to it yet.
    virtual void started(Node& /*node*/, store::Store& /*store*/) {}
    virtual void elected(Shard& /*shard*/) {}
    // `step` names a kind of entry that only sharded clusters have.
    virtual void proposed(Shard& /*shard*/, Node& /*leader*/, raft::LogIndex /*index*/, const std::string& /*step*/) {}
    virtual void turn_over(Node& /*node*/) {}
    virtual void frame_sent(Node& /*node*/, const replica::Frame& /*frame*/) {}
  };

  explicit Cluster(const ShardPlan& shard_plan);

  [[nodiscard]] std::uint64_t now_us() const { return schedule.now_us(); }
  [[nodiscard]] const std::vector<std::unique_ptr<Shard>>& shards() const { return shards_; }
  [[nodiscard]] const std::vector<Node*>& nodes() const { return nodes_; }
  // Returns the shard that serves the slot according to the newest states, or null.
  [[nodiscard]] Shard* owner_of(std::uint32_t slot) const;
  // Returns the node's proxy port. The first call opens it, because even an idle port costs time.
  [[nodiscard]] ProxyPort& proxy_port(Node& node);
  // Starts a standalone proxy that is given the addresses of these nodes, in the zone of the first.
  [[nodiscard]] ProxyPort& start_standalone_proxy(const std::vector<Node*>& seeds);
  [[nodiscard]] NodeRelays& relays_of(const Node& node) { return relays_.at(node.id() - 1); }
  // Returns `outcome` with the totals of the run so far.
  [[nodiscard]] Outcome summary() const;

  // Ends the run. Only the first violation is kept.
  void fail(const std::string& what);
  // Returns false if the condition, which is polled, does not come true in time or if the run has failed.
  [[nodiscard]] bool run_until(std::uint64_t limit_us, const std::function<bool()>& condition);
  void run_for(std::uint64_t time_us);

  const ShardPlan plan;
  Random random;
  Schedule schedule;
  Trace trace;
  Network network;
  Ledger ledger;
  AtomicityCheck atomicity;
  Outcome outcome;
  Listener* listener = nullptr;
  bool faults_on = false;

 private:
  std::vector<std::unique_ptr<Shard>> shards_;
  std::vector<Node*> nodes_;
  std::map<std::uint64_t, ProxyPort> proxy_ports_;  // by node
  std::deque<ProxyPort> standalone_proxies_;
  std::deque<NodeRelays> relays_;
};

[[nodiscard]] std::string host_of(const Node& node);
[[nodiscard]] std::uint16_t port_of(const Node& node);
[[nodiscard]] std::uint16_t peer_port_of(const Node& node);

}  // namespace redraft::sim::shards
