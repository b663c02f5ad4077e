// Scenarios with slow and lossy machines and paths, which check progress as well as replies
// (docs/internals/decisions/0041-degraded-nodes.md).

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "raft/raft.h"
#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kThinkTime_us = 8'000;
constexpr std::size_t kLargePacket = 1500;

// Increments a counter, one request at a time. An error, a wrong count and a disconnect fail the run.
class Incrementer final : public ClientEnd {
 public:
  Incrementer(Cluster& cluster, ClientPort& port, std::string key)
      : cluster_(cluster), port_(port), key_(std::move(key)), number_(port.client_connects(*this, 1)) {
    send();
  }

  void on_bytes(std::uint64_t, std::string_view bytes) override {
    input_ += bytes;
    if (!input_.ends_with('\n')) return;
    if (input_ != ":" + std::to_string(++count) + "\r\n") return cluster_.fail("an increment gets " + input_);
    input_.clear();
    ++cluster_.outcome.answered;
    cluster_.schedule.after(kThinkTime_us, [this] { send(); });
  }
  void on_closed(std::uint64_t) override { cluster_.fail("a client is closed"); }

  std::uint64_t count = 0;

 private:
  void send() {
    ++cluster_.outcome.requests;
    port_.client_sends(number_, encode({"INCR", key_}));
  }

  Cluster& cluster_;
  ClientPort& port_;
  const std::string key_;
  const std::uint64_t number_;
  std::string input_;
};

// A standalone proxy with a steady load on one shard, and the faults that a machine of that shard can have.
class LoadedShard {
 public:
  explicit LoadedShard(Stage& stage)
      : shard(*stage.shuffled_shards()[0]),
        proxy(stage.cluster.start_standalone_proxy(stage.cluster.nodes())),
        stage_(stage),
        // The key is so long that a path with a wrong MTU drops the requests.
        client_(stage.cluster, proxy, stage.new_key(shard) + std::string(kLargePacket, 'k')) {
    stage.wait(2 * kOneSecond_us);
    usual_rate_ = measure_rate();
  }

  [[nodiscard]] Node& leader() { return *stage_.main_port(shard).node; }
  [[nodiscard]] std::uint64_t term() { return leader().replica().raft()->term().value; }
  [[nodiscard]] Node& follower() {
    for (;;) {
      if (Node& node = shard.any_node(stage_.random); &node != &leader()) return node;
    }
  }
  [[nodiscard]] std::uint64_t measure_rate() {
    const std::uint64_t before = client_.count;
    stage_.wait(kOneSecond_us);
    return client_.count - before;
  }
  // The rate must be back within ten seconds, and stay for two more.
  void require_recovery(const std::string& fault) {
    std::string rates;
    for (int second = 0, good = 0; good < 3; ++second) {
      const std::uint64_t rate = measure_rate();
      rates += " " + std::to_string(100 * rate / usual_rate_);
      good = 10 * rate >= 8 * usual_rate_ ? good + 1 : 0;
      stage_.require(good > 0 || second < 10, "the rate does not recover from " + fault + "; in percent:" + rates);
    }
  }

  void throttle(Node& node, std::uint64_t percent, std::uint64_t period_us) {
    stage_.count_fault(FaultKind::kPause);
    node.cpu_percent = percent;
    run_one_period(node, period_us, epoch_);
  }
  void starve(Node& node) {
    stage_.count_fault(FaultKind::kPause);
    node.cpu_wait_us = stage_.random.between(4'000, 20'000);
    node.cpu_percent = 2;
  }
  void impair_client_port(const Node& node, const ProxySockets::PathFault& fault) {
    stage_.count_fault(FaultKind::kSlowLink);
    proxy.sockets().faults[&node] = fault;
    for (const Node* other : stage_.cluster.nodes()) stage_.cluster.relays_of(*other).sockets().faults[&node] = fault;
  }
  void impair_network(const Node& node, const ProxySockets::PathFault& fault) {
    impair_client_port(node, fault);
    Network& network = stage_.cluster.network;
    for (const Node* const other : stage_.cluster.nodes()) {
      for (const auto& [from, to] : {std::pair(node.id(), other->id()), std::pair(other->id(), node.id())}) {
        if (fault.delay_us != 0) network.set_delay_us(from, to, fault.delay_us, fault.delay_us + 300);
        network.set_loss_percent(from, to, fault.loss_percent);
      }
    }
  }
  void block_client_port(const Node& node) {
    stage_.count_fault(FaultKind::kPartition);
    proxy.sockets().unreachable.insert(&node);
    for (const Node* other : stage_.cluster.nodes())
      stage_.cluster.relays_of(*other).sockets().unreachable.insert(&node);
  }
  // Returns a description of the fault.
  std::string make_sick(Node& node) {
    Random& random = stage_.random;
    switch (random.below(9)) {
      case 0:
        throttle(node, random.between(5, 50), random.between(20'000, 400'000));
        return "pauses";
      case 1:
        starve(node);
        return "a lack of CPU time";
      case 2:
        impair_network(node, {.delay_us = random.between(5'000, 100'000)});
        return "delay";
      case 3:
        impair_network(node, {.loss_percent = random.between(3, 15)});
        return "loss";
      case 4:
        impair_client_port(node, {.delay_us = random.between(5'000, 100'000)});
        return "a delayed client port";
      case 5: {
        const std::uint64_t delay_ms = random.between(100, 3000);
        impair_client_port(node, {.delay_us = 1000 * delay_ms});
        return "a delay of " + std::to_string(delay_ms) + " ms at the client port";
      }
      case 6:
        impair_client_port(node, {.loss_percent = random.between(5, 15)});
        return "a lossy client port";
      case 7:
        impair_client_port(node, {.size_max = kLargePacket});
        return "a client port that loses large packets";
      default:
        block_client_port(node);
        return "a blocked client port";
    }
  }
  void heal() {
    ++epoch_;
    proxy.sockets().faults.clear();
    proxy.sockets().unreachable.clear();
    stage_.cluster.network.heal_all();
    for (Node* const node : stage_.cluster.nodes()) {
      stage_.cluster.relays_of(*node).sockets().faults.clear();
      stage_.cluster.relays_of(*node).sockets().unreachable.clear();
      node->cpu_wait_us = 0;
      node->cpu_percent = 100;
      node->uses_all_cpu = false;
      node->resume();
    }
  }

  Shard& shard;
  ProxyPort& proxy;

 private:
  void run_one_period(Node& node, std::uint64_t period_us, std::uint64_t epoch) {
    if (epoch != epoch_) return;
    node.resume();
    stage_.cluster.schedule.after(period_us * node.cpu_percent / 100, [this, &node, epoch] {
      if (epoch == epoch_) node.pause();
    });
    stage_.cluster.schedule.after(period_us, [=, this, &node] { run_one_period(node, period_us, epoch); });
  }

  Stage& stage_;
  Incrementer client_;
  std::uint64_t usual_rate_ = 0;
  std::uint64_t epoch_ = 0;  // of the throttling
};

bool has_logged(const Node& node, std::string_view text) {
  return std::ranges::any_of(node.log_lines, [text](const std::string& line) { return line.starts_with(text); });
}

// Without a back-off, there would be a transfer every four or five seconds.
void chase_leader(Stage& stage, LoadedShard& loaded) {
  const std::uint64_t first_term = loaded.term();
  const Node* victim = nullptr;
  for (int second = 0; second < 60; ++second) {
    if (Node& leader = loaded.leader(); std::exchange(victim, &leader) != &leader) {
      loaded.heal();
      loaded.impair_network(leader, {.delay_us = 50'000});
    }
    stage.wait(kOneSecond_us);
  }
  const std::uint64_t transfers = loaded.term() - first_term;
  stage.require(transfers >= 2 && transfers <= 5, std::to_string(transfers) + " transfers follow one fault");
}

// The client port of every new leader is slow, as it would seem to a proxy that misjudges them all.
void chase_client_port(Stage& stage, LoadedShard& loaded) {
  const std::uint64_t first_term = loaded.term();
  for (int second = 0; second < 60; ++second) {
    loaded.heal();
    loaded.impair_client_port(loaded.leader(), {.delay_us = 50'000});
    stage.wait(kOneSecond_us);
  }
  const std::uint64_t transfers = loaded.term() - first_term;
  stage.require(transfers == 1, "one proxy causes " + std::to_string(transfers) + " transfers");
}

// All nodes wake up late, as on overloaded machines. That must not hide a client port that stops the proxy for seconds.
void break_port_of_late_leader(Stage& stage, LoadedShard& loaded) {
  const std::uint64_t percent = stage.random.between(30, 60);
  for (const auto& node : loaded.shard.nodes()) loaded.throttle(*node, percent, stage.random.between(40'000, 60'000));
  stage.wait(stage.random.between(kOneSecond_us, 4 * kOneSecond_us));
  const std::uint64_t term = loaded.term();
  stage.random.chance(1, 2) ? loaded.impair_client_port(loaded.leader(), {.size_max = kLargePacket})
                            : loaded.block_client_port(loaded.leader());
  Node& follower = loaded.follower();
  stage.await(8 * kOneSecond_us, "late wakeups hide a broken client port",
              [&] { return follower.replica().raft()->term().value != term; });
  stage.wait(3 * kOneSecond_us);
  stage.require(loaded.measure_rate() > 0, "the client does not continue after a transfer");
}

// The proxy's own network drops large packets, so that neither a relay nor another leader helps.
void require_error_without_progress(Stage& stage) {
  Shard& shard = *stage.shuffled_shards()[0];
  const std::string key = stage.new_key(shard);
  const std::string value(kLargePacket, 'v');
  stage.must({"SET", key, value});
  ProxyPort& proxy = stage.cluster.start_standalone_proxy(stage.cluster.nodes());
  Subscriber& client = stage.subscribe(proxy, {{"EXISTS", key}});
  stage.wait(kOneSecond_us);
  stage.count_fault(FaultKind::kSlowLink);
  for (const Node* node : stage.cluster.nodes()) proxy.sockets().faults[node] = {.size_max = kLargePacket};
  client.send(stage.random.chance(1, 2) ? Command{"GET", key} : Command{"APPEND", key, value});
  stage.await(12 * kOneSecond_us, "a request neither ends nor makes progress",
              [&] { return client.received().size() == 2; });
  stage.require(client.received().back().type == resp::Reply::Type::kError, "a dropped request succeeds");
}

// A follower's relay fails to reach the leader once, while the follower's event loop is blocked. The follower must not
// report that failure seconds later, because the leader would then transfer its leadership.
void report_outdated_finding(Stage& stage) {
  Shard& shard = *stage.shuffled_shards()[0];
  stage.wait(3 * kOneSecond_us);
  Node& leader = *stage.main_port(shard).node;
  const raft::Term term = leader.replica().raft()->term();
  Node& follower = *shard.nodes()[shard.nodes().front().get() == &leader ? 1 : 0];
  stage.count_fault(FaultKind::kPause);
  follower.pause(/*in_turn=*/false);
  follower.relays->unreachable_leader = leader.id();
  stage.wait(stage.random.between(3, 8) * kOneSecond_us);
  follower.resume();
  stage.wait(8 * kOneSecond_us);
  stage.require(leader.replica().raft()->term() == term, "an outdated finding replaces the leader");
}

// A delay in the proxy's own network reaches the leader's path first, so a race may begin before the others have it.
void spread_delay(Stage& stage, LoadedShard& loaded) {
  const std::uint64_t term = loaded.term();
  const ProxySockets::PathFault fault{.delay_us = stage.random.between(20'000, 200'000)};
  stage.count_fault(FaultKind::kSlowLink);
  loaded.proxy.sockets().faults[&loaded.leader()] = fault;
  stage.wait(stage.random.below(2 * kOneSecond_us));
  for (const auto& node : loaded.shard.nodes()) loaded.proxy.sockets().faults[node.get()] = fault;
  stage.wait(12 * kOneSecond_us);
  stage.require(loaded.term() == term, "a delay in the proxy's own network replaces the leader");
}

}  // namespace

// One machine is slow or lossy. Clients get no error and have their rate back, and only a sick leader is replaced.
void play_degraded_machine(Stage& stage) {
  LoadedShard loaded(stage);
  if (stage.random.chance(1, 10)) return chase_leader(stage, loaded);
  if (stage.random.chance(1, 10)) return chase_client_port(stage, loaded);
  if (stage.random.chance(1, 6)) return break_port_of_late_leader(stage, loaded);
  const std::uint64_t term = loaded.term();
  const bool hits_leader = stage.random.chance(2, 3);
  Node& victim = hits_leader ? loaded.leader() : loaded.follower();
  stage.wait(stage.random.below(kOneSecond_us));
  const std::string fault = loaded.make_sick(victim) + (hits_leader ? " of the leader" : " of a follower");
  loaded.require_recovery(fault);
  stage.require(hits_leader ? &loaded.leader() != &victim : loaded.term() == term,
                "the wrong node leads after " + fault);
  stage.require(!hits_leader || has_logged(victim, "This node is degraded"), "the log does not name " + fault);
  for (const auto& node : loaded.shard.nodes()) {
    stage.require(node.get() == &victim || !has_logged(*node, "This node is degraded"),
                  "a peer is blamed for " + fault);
  }
}

// Only the path between the proxy and the leader is bad. The leader stays, and the proxy takes a detour meanwhile.
void play_degraded_path(Stage& stage) {
  if (stage.random.chance(1, 6)) return require_error_without_progress(stage);
  LoadedShard loaded(stage);
  const std::uint64_t term = loaded.term();
  ProxySockets& sockets = loaded.proxy.sockets();
  const std::uint64_t kind = stage.random.below(4);
  stage.count_fault(kind == 0 ? FaultKind::kPartition : FaultKind::kSlowLink);
  if (kind == 0) sockets.unreachable.insert(&loaded.leader());
  if (kind == 1) sockets.faults[&loaded.leader()] = {.delay_us = stage.random.between(5'000, 100'000)};
  if (kind == 2) sockets.faults[&loaded.leader()] = {.loss_percent = stage.random.between(5, 15)};
  if (kind == 3) sockets.faults[&loaded.leader()] = {.size_max = kLargePacket};
  loaded.require_recovery("fault " + std::to_string(kind) + " of the proxy's path");
  stage.require(loaded.proxy.report().detours == 1, "the proxy reports no detour");
  if (kind == 0 && stage.random.chance(1, 2)) {
    stage.count_fault(FaultKind::kKill);
    loaded.follower().kill();
    loaded.require_recovery("the crash of a follower during a detour");
  }
  stage.require(loaded.term() == term, "one proxy's path changes the leader");
  loaded.heal();
  stage.await(40 * kOneSecond_us, "the detour does not end", [&] { return loaded.proxy.report().detours == 0; });
  loaded.require_recovery("the end of a detour");
}

// No leader changes because of load, distance, a proxy's own network, or a fault that all machines share.
void play_healthy_leader(Stage& stage) {
  if (stage.random.chance(1, 8)) return report_outdated_finding(stage);
  LoadedShard loaded(stage);
  Random& random = stage.random;
  const bool has_distant_node = stage.cluster.plan.first_node_delay_us != 0;
  Node& first = *loaded.shard.nodes().front();
  stage.retry(10 * kOneSecond_us, "the distant node does not take over", [&] {
    if (has_distant_node && &loaded.leader() != &first) stage.ask({&first, false}, {{"CLUSTER", "FAILOVER"}});
    return !has_distant_node || &loaded.leader() == &first;
  });
  if (!has_distant_node && random.chance(1, 4)) return spread_delay(stage, loaded);
  const std::uint64_t term = loaded.term();
  const std::uint64_t kind = has_distant_node ? 0 : random.between(1, 7);
  const std::uint64_t percent = random.between(10, 50);
  const std::uint64_t delay_us = random.between(5'000, 50'000);
  for (const auto& node : loaded.shard.nodes()) {
    if (kind == 1) loaded.throttle(*node, percent, random.between(90'000, 110'000));
    if (kind == 2) loaded.impair_network(*node, {.delay_us = delay_us});
    if (kind == 3) loaded.impair_network(*node, {.loss_percent = 2});
    if (kind == 4) node->cpu_percent = percent;
    // Only the proxy's own network is bad.
    if (kind == 6) loaded.proxy.sockets().faults[node.get()] = {.delay_us = delay_us};
    if (kind == 7) loaded.proxy.sockets().faults[node.get()] = {.loss_percent = percent / 4};
  }
  if (kind == 4) {  // all machines have the same quota, and only the leader uses it up
    loaded.leader().uses_all_cpu = true;
    loaded.throttle(loaded.leader(), percent, 100'000);
  }
  if (kind == 5) loaded.leader().limits.command_cost_us = 100'000;
  stage.wait(12 * kOneSecond_us);
  stage.require(loaded.term() == term, "a healthy leader is replaced in case " + std::to_string(kind));
}

// A proxy hears no node for a while. Each job that its workers have popped reaches them afterwards, a write in doubt
// waits for nine seconds, and a request that was never sent for five.
void play_cut_off_workers(Stage& stage) {
  Shard& shard = *stage.shuffled_shards()[0];
  Node& leader = *stage.main_port(shard).node;
  ProxyPort& proxy = stage.cluster.start_standalone_proxy(stage.cluster.nodes());
  const std::string queue = stage.new_key(shard);
  std::vector<Subscriber*> workers(stage.random.between(1, 10));
  for (Subscriber*& worker : workers) worker = &stage.subscribe(proxy, {{"BLPOP", queue, "0"}});
  Subscriber& writer = stage.subscribe(proxy, {{"INCR", queue + "n"}});
  Subscriber& late = stage.subscribe(proxy, {{"EXISTS", queue}});
  stage.await(5 * kOneSecond_us, "the workers do not block", [&] {
    return leader.replica().store()->waiters().size() == workers.size() && !writer.received().empty();
  });
  stage.wait(kOneSecond_us / 2);

  stage.count_fault(FaultKind::kPartition);
  proxy.sockets().unreachable.insert(stage.cluster.nodes().begin(), stage.cluster.nodes().end());
  writer.send({"INCR", queue + "n"});
  Command push{"RPUSH", queue};
  for (std::size_t i = 0; i < workers.size(); ++i) push.push_back("job" + std::to_string(i));
  const std::uint64_t cut_us = stage.cluster.now_us();
  stage.require(succeeded(stage.ask({&leader, false}, {push})), "the jobs are refused");
  const auto wait_until = [&](std::uint64_t ms) { stage.wait(cut_us + ms * 1000 - stage.cluster.now_us()); };
  wait_until(1500);
  late.send({"SET", queue + "late", "1"});
  if (stage.random.chance(1, 3)) leader.kill();
  wait_until(5500);
  stage.require(late.received().size() == 1, "a request is refused early");
  wait_until(6800);
  stage.require(late.received().back().text.starts_with("CLUSTERDOWN"), "a request that was never sent still waits");
  const bool is_long = stage.random.chance(1, 2);
  if (is_long) {
    wait_until(8900);
    stage.require(writer.received().size() == 1, "a write is given up early");
    wait_until(9300);
    stage.require(writer.received().back().text.starts_with("INDOUBT"), "a write in doubt still waits");
    wait_until(stage.random.between(10'000, 50'000));
  }

  proxy.sockets().unreachable.clear();
  std::set<std::string> jobs;
  for (const Subscriber* const worker : workers) {
    stage.await(5 * kOneSecond_us, "a worker gets no reply", [&] { return !worker->received().empty(); });
    const resp::Reply& reply = worker->received().front();
    stage.require(reply.elements.size() == 2 && jobs.insert(reply.elements[1].text).second,
                  "a worker gets " + describe(reply));
  }
  stage.await(kOneSecond_us, "a write gets no reply", [&] { return writer.received().size() == 2; });
  stage.require(is_long || writer.received().back().integer == 2, "a write gets " + describe(writer.received().back()));
}

}  // namespace redraft::sim::shards
