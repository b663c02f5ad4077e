#include "tests/sim/shards/run.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "raft/raft.h"
#include "server/store/store.h"
#include "tests/sim/shards/faults.h"
#include "tests/sim/shards/operator.h"
#include "tests/sim/shards/search_load.h"
#include "tests/sim/shards/settle.h"
#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// After this time, no node retries a CLUSTER command any more.
constexpr std::uint64_t kAdminRetriesEnd_us = 15'000'000;
// A handshake that a fault has interrupted is given up after 2 s, by a check that runs once a second.
constexpr std::uint64_t kLinksRecover_us = 3'200'000;
constexpr std::uint64_t kCalmLoad_us = 40'000;
// Without faults, only a deadlock keeps a key locked for this long.
constexpr std::uint64_t kCalmLockMax_us = 900'000;
constexpr std::uint64_t kOrphanedLocksEnd_us = 1'000'000;

class Run {
 public:
  explicit Run(const ShardPlan& plan) : cluster_(plan) {
    if (plan.searches) searches_.emplace(cluster_, load_);
  }

  [[nodiscard]] Outcome run() {
    for (const auto phase : {&Run::create, &Run::suffer, &Run::recover, &Run::work_calmly, &Run::check}) {
      if (!cluster_.outcome.broken) (this->*phase)();
    }
    return cluster_.summary();
  }

 private:
  void create() {
    operator_.create_cluster();
    load_.write_cold_keys();
    if (searches_) searches_->write_documents();
  }

  void suffer() {
    start_clients(false);
    operator_.start();
    faults_.start();
    cluster_.run_for(cluster_.plan.load_us);
  }

  void recover() {
    faults_.heal();
    calm_from_us_ = cluster_.now_us() + kLinksRecover_us;
    stop_clients();
    operator_.finish();
    finish_requests();
    settle(cluster_);
    if (!cluster_.plan.ends_balanced) return;
    operator_.rebalance_evenly();
    settle(cluster_);
    if (imbalance() && operator_.has_unanswered()) {
      // A move that the operator gave up on may have started after the rebalance.
      cluster_.run_for(kAdminRetriesEnd_us);
      settle(cluster_);
      operator_.rebalance_evenly();
      settle(cluster_);
    }
    if (const Verdict uneven = imbalance()) cluster_.fail(*uneven);
  }

  void work_calmly() {
    if (cluster_.now_us() < calm_from_us_) cluster_.run_for(calm_from_us_ - cluster_.now_us());
    watch_locks();
    start_clients(true);
    cluster_.run_for(kCalmLoad_us);
    stop_clients();
    finish_requests();
    settle(cluster_);
  }

  void check() {
    load_.read_everything();
    operator_.check_slots_replies();
    settle(cluster_);
    for (const auto& shard : cluster_.shards()) {
      if (!shard->retired() && !cluster_.outcome.broken) check_state(*shard);
    }
    if (!cluster_.outcome.broken) load_.check_histories();
    if (!cluster_.outcome.broken && searches_) searches_->check_indexes();
  }

  void start_clients(bool calm) {
    load_.start(calm);
    if (searches_) searches_->start(calm);
  }

  void stop_clients() {
    load_.stop();
    if (searches_) searches_->stop();
  }

  void finish_requests() {
    load_.finish_requests();
    if (searches_) searches_->finish_requests();
  }

  // Fails the run if any lock from now on is held for too long. A leader may still hand over to a preferred node, and
  // the locks of its attempts then stay until their participants ask for the decisions.
  void watch_locks() {
    std::uint64_t leaders = 0;
    for (const auto& shard : cluster_.shards()) leaders += shard->observer().leaders();
    if (std::exchange(calm_leaders_, leaders).value_or(leaders) != leaders) {
      locks_excused_until_us_ = cluster_.now_us() + kOrphanedLocksEnd_us;
    }
    if (cluster_.now_us() < locks_excused_until_us_) locked_since_us_.clear();
    for (const auto& shard : cluster_.shards()) {
      Node* leader = shard->leader();
      if (leader == nullptr) continue;
      for (const auto& [id, lock] : leader->replica().store()->shards().locks.all()) {
        const std::uint64_t since_us = locked_since_us_.try_emplace({shard.get(), id}, cluster_.now_us()).first->second;
        if (cluster_.now_us() - since_us < kCalmLockMax_us) continue;
        cluster_.fail(shard->name() + " keeps the lock of entry " + std::to_string(lock.index) + " without any fault");
      }
    }
    cluster_.schedule.after(20'000, [this] { watch_locks(); });
  }

  [[nodiscard]] Verdict imbalance() const {
    std::vector<std::uint32_t> counts;
    for (const auto& shard : cluster_.shards()) {
      if (!shard->retired()) counts.push_back(shard->newest().served.count());
    }
    const auto [least, most] = std::ranges::minmax(counts);
    if (most - least <= 1) return std::nullopt;
    return "after a rebalance, the shards have " + std::to_string(least) + " to " + std::to_string(most) + " slots";
  }

  void check_state(Shard& shard) {
    std::vector<Node*> nodes;
    for (const auto& node : shard.nodes()) nodes.push_back(node.get());
    if (const Verdict broken = shard.observer().same_state(nodes)) cluster_.fail(*broken);
    const store::Store& store = *shard.leader()->replica().store();
    for (Node* node : nodes) {
      store::Store& own = *node->replica().store();
      if (own.counts(own.staged(0)).keys != 0) cluster_.fail("node " + std::to_string(node->id()) + " has staged keys");
    }
    store::NoBreather breather;
    store.for_each_key(0, breather, [&](const store::Key& key) {
      if (store.shards().slots.serves(store::slot_of(key.name()))) return;
      cluster_.fail(shard.name() + " has kept the key " + std::string(key.name()) + " of another shard");
    });
    for (const store::MoveJob& job : store.shards().jobs) {
      if (job.state != store::MoveJob::State::kFailed || cluster_.plan.removes_shard) continue;
      cluster_.fail("a job of " + shard.name() + " has failed: " + job.message);
    }
  }

  Cluster cluster_;
  Load load_{cluster_};
  Operator operator_{cluster_, load_};
  Faults faults_{cluster_, load_};
  std::optional<SearchLoad> searches_;
  std::uint64_t calm_from_us_ = 0;
  std::optional<std::uint64_t> calm_leaders_;  // how many elections there had been at the last check of the locks
  std::uint64_t locks_excused_until_us_ = 0;
  std::map<std::pair<const Shard*, store::AttemptId>, std::uint64_t> locked_since_us_;  // only looked up
};

}  // namespace

Outcome simulate(const ShardPlan& plan) {
  // The run is never destroyed, because the process ends with its seed.
  return plan.scenario != nullptr ? (new Stage(plan))->play() : (new Run(plan))->run();
}

}  // namespace redraft::sim::shards
