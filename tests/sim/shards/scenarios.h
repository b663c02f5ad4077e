#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "base/planted.h"
#include "tests/sim/shards/plan.h"

namespace redraft::sim::shards {

class Stage;

// A short run that is aimed at one guarantee. The seed chooses its keys, ports, commands and timing.
struct Scenario {
  std::string_view name;
  std::uint64_t shards_min = 2;
  void (*play)(Stage& stage) = nullptr;
  std::vector<planted::Bug> finds = {};
  // Changes the plan that was drawn, if the scenario needs a certain cluster.
  void (*adjust)(Random& random, ShardPlan& plan) = nullptr;
};

[[nodiscard]] std::span<const Scenario> scenarios();
// Returns null for an unknown name.
[[nodiscard]] const Scenario* find_scenario(std::string_view name);

// scenarios_identity.cc
void play_emptied_shard(Stage& stage);
void play_joining_group(Stage& stage);
void play_two_copies(Stage& stage);
void play_stale_copy(Stage& stage);
void play_returning_majority(Stage& stage);

// scenarios_atomicity.cc
void play_busy_expiry(Stage& stage);
void play_expiry_in_move(Stage& stage);
void play_expiry_in_transaction(Stage& stage);
void play_stepwise_transaction(Stage& stage);
void play_retried_id(Stage& stage);
void play_script_transaction(Stage& stage);
void play_counted_keys(Stage& stage);
void play_crashing_part(Stage& stage);
void play_poisoned_transaction(Stage& stage);
void play_full_participant(Stage& stage);
void play_deep_reply(Stage& stage);

// scenarios_failover.cc
void play_failover(Stage& stage);
void play_broken_links(Stage& stage);
void play_standalone_proxy(Stage& stage);
void play_messages(Stage& stage);
void play_silent_proxy(Stage& stage);

// scenarios_stopping.cc
void play_orderly_stop(Stage& stage);
void play_deposed_leader(Stage& stage);
void play_restored_cluster(Stage& stage);

// scenarios_zones.cc
void play_distant_reads(Stage& stage);

// scenarios_degraded.cc
void play_degraded_machine(Stage& stage);
void play_degraded_path(Stage& stage);
void play_healthy_leader(Stage& stage);
void play_cut_off_workers(Stage& stage);

// scenarios_outage.cc
void play_shard_down(Stage& stage);
void play_stuck_definition(Stage& stage);
void play_stuck_key(Stage& stage);
void play_cut_leaders(Stage& stage);
void play_id_in_move(Stage& stage);

}  // namespace redraft::sim::shards
