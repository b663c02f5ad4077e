#include "tests/sim/shards/plan.h"

#include <algorithm>

#include "tests/sim/shards/scenarios.h"

namespace redraft::sim::shards {
namespace {

void draw_layout(Random& random, ShardCount count, ShardPlan& plan) {
  // Clusters of one shard are rare, because the other simulation covers them.
  plan.shards = random.between(count.low, count.high);
  if (plan.shards == 1 || plan.shards > 3) plan.shards = random.between(count.low, count.high);
  plan.nodes_per_shard = random.chance(1, 5) ? 1 : 3;
  plan.first_shards = random.chance(1, 2) ? plan.shards : random.between(1, plan.shards);
  plan.meets_by_directive = random.chance(1, 3);
  plan.removes_shard = plan.shards > 1 && random.chance(1, 4);
  plan.ends_balanced = random.chance(1, 4);
  plan.operator_ms = random.skewed(80, 1'000);
}

void draw_load(Random& random, ShardPlan& plan) {
  plan.clients = random.between(3, 7);
  plan.groups = random.between(1, 2);
  plan.slots = random.between(4, 10);
  plan.burst_ms = random.between(150, 400);
  plan.reads_in_ten = random.between(2, 6);
  plan.follower_reads = random.chance(1, 4);
  if (random.chance(1, 2)) plan.cold_bytes = random.skewed(200, 20'000);
  if (!random.chance(1, 8)) return;
  // A move then takes several pieces.
  plan.cold_bytes = random.between(200'000, 400'000);
  plan.slots = 3;
}

void draw_faults(Random& random, ShardPlan& plan) {
  // Few kinds of faults at a time leave the cluster enough time to get into interesting states. Races between clients
  // are most likely where no node fails at all.
  const std::uint64_t severity = random.below(4);
  for (const FaultKind kind : {FaultKind::kKill, FaultKind::kPower, FaultKind::kPowerOfMany, FaultKind::kPause,
                               FaultKind::kTerminate, FaultKind::kPartition, FaultKind::kOneWay, FaultKind::kReset,
                               FaultKind::kSlowLink, FaultKind::kDiskStall, FaultKind::kDiskError, FaultKind::kHangUp,
                               FaultKind::kShardPartition, FaultKind::kNoQuorum, FaultKind::kShardClocks}) {
    if (random.chance(severity, 10)) plan.fault_ms[kind] = random.skewed(600, 4'000);
  }
  for (const FaultKind kind : {FaultKind::kBeforeStep, FaultKind::kAfterStep, FaultKind::kSlowTermStart}) {
    if (random.chance(severity > 0 ? 1 : 0, 2)) plan.fault_ms[kind] = random.skewed(300, 2'000);
  }
  if (random.chance(1, 2)) plan.disorder_one_of = random.skewed(4, 100);
  if (random.chance(1, 3)) plan.shard_skew_ms = random.chance(1, 8) ? 3'600'000 : random.skewed(200, 20'000);
}

void draw_node_tuning(Random& random, ShardPlan& plan) {
  plan.delay_max_us = random.skewed(300, 8'000);
  plan.disk_high_us = random.skewed(300, 5'000);
  plan.election_timeout_ms = static_cast<std::uint32_t>(random.between(2, 5) * 100);
  if (random.chance(1, 2)) plan.snapshot_entries = random.skewed(30, 300);
  if (random.chance(1, 2)) plan.tail_entries = random.skewed(1, 100);
  if (random.chance(1, 2))
    plan.migration_rate = std::max<std::uint64_t>(plan.cold_bytes, 1'000) * random.between(5, 50);
  plan.leases = random.chance(1, 5);
  plan.stubborn_leaders = !plan.leases && plan.nodes_per_shard > 1 && random.chance(1, 6);
  if (plan.stubborn_leaders) plan.fault_ms[FaultKind::kPartition] = 1'500;
}

// Some interleavings need several faults in a row, or a rare load, and independent draws hardly ever produce them.
void draw_interleaving(Random& random, ShardPlan& plan) {
  const std::uint64_t dice = random.below(10);
  if (dice == 0 && plan.nodes_per_shard > 1) {
    plan.fault_ms[FaultKind::kDeafLeader] = 500;
  } else if (dice == 1 && plan.nodes_per_shard > 1) {
    plan.leases = false;
    plan.stubborn_leaders = true;
    plan.fault_ms[FaultKind::kFallenLeader] = 500;
  } else if (dice == 2) {
    plan.cold_bytes = std::max(plan.cold_bytes, random.between(70'000, 140'000));
    plan.slots = 3;
    if (plan.migration_rate != 0) plan.migration_rate = plan.cold_bytes * random.between(5, 50);
    plan.disorder_one_of = random.between(2, 6);
    plan.disorders_only_pieces = true;
  }
}

void draw_proxies_and_lasting_cuts(Random& random, ShardPlan& plan) {
  if (random.chance(1, 2)) plan.proxied_clients = random.between(1, plan.clients);
  if (random.chance(1, 5)) plan.fault_ms[FaultKind::kLastingCut] = random.skewed(500, 2'000);
  plan.retries_writes = plan.proxied_clients == 0 || !random.chance(1, 6);
  if (plan.proxied_clients != 0 && random.chance(1, 2)) plan.zone_delay_us = random.between(500, 3'000);
}

// Returns null if the seed is a mixed run.
const Scenario* choose_scenario(std::uint64_t seed, ShardCount count, std::string_view kind) {
  if (!kind.empty()) return find_scenario(kind);
  const Scenario& scenario = scenarios()[seed / 2 % scenarios().size()];
  const bool fits = scenario.shards_min <= count.high && count.low <= ShardPlan::kSmallMax;
  return seed % 2 == 1 && fits ? &scenario : nullptr;
}

// A scenario makes its own faults and knows which results they allow, so only the cluster's shape and speed are drawn.
void draw_for_scenario(Random& random, ShardCount count, ShardPlan& plan) {
  const std::uint64_t fewest = std::max(count.low, plan.scenario->shards_min);
  plan.shards = plan.first_shards = fewest + (fewest < count.high && random.chance(1, 3) ? 1 : 0);
  plan.nodes_per_shard = random.chance(1, 3) ? 1 : 3;
  plan.meets_by_directive = random.chance(1, 2);
  draw_node_tuning(random, plan);
  plan.migration_rate = 0;
  plan.stubborn_leaders = false;
  plan.fault_ms.clear();
  if (random.chance(1, 3)) plan.shard_skew_ms = random.skewed(20, 1'000);
  if (plan.scenario->adjust != nullptr) plan.scenario->adjust(random, plan);
}

void enlarge(ShardPlan& plan) {
  plan.nodes_per_shard = 3;
  plan.first_shards = plan.shards - plan.shards / 10;
  plan.ends_balanced = true;
  plan.operator_ms = 500;
  plan.clients = 20;
  plan.groups = 10;
  plan.slots = 3 * plan.shards;
  plan.cold_bytes = 200;
  plan.load_us = 15'000'000;
  plan.election_timeout_ms = 1'000;
  plan.stubborn_leaders = false;
  for (const FaultKind kind :
       {FaultKind::kKill, FaultKind::kPower, FaultKind::kShardPartition, FaultKind::kAfterStep}) {
    plan.fault_ms.emplace(kind, 1'000);
  }
}

}  // namespace

ShardPlan ShardPlan::draw(std::uint64_t seed, ShardCount count, std::string_view kind) {
  Random random(seed * 0xe220a8397b1dcdafU + 31);
  ShardPlan plan;
  plan.seed = seed;
  plan.scenario = choose_scenario(seed, count, kind);
  if (plan.scenario != nullptr) {
    draw_for_scenario(random, count, plan);
    return plan;
  }
  draw_layout(random, count, plan);
  draw_load(random, plan);
  draw_faults(random, plan);
  draw_node_tuning(random, plan);
  plan.shards > kSmallMax ? enlarge(plan) : draw_interleaving(random, plan);
  draw_proxies_and_lasting_cuts(random, plan);
  return plan;
}

std::string ShardPlan::describe() const {
  std::string text = std::to_string(shards) + " shards of " + std::to_string(nodes_per_shard);
  if (scenario != nullptr) text += ", scenario " + std::string(scenario->name);
  const auto say = [&text](std::string_view what, std::uint64_t value) {
    if (value != 0) text += ", " + std::string(what) + " " + std::to_string(value);
  };
  say("at first", first_shards);
  say("meet directive", meets_by_directive ? 1 : 0);
  say("removal", removes_shard ? 1 : 0);
  say("clients", clients);
  say("proxied", proxied_clients);
  say("no retries", retries_writes ? 0 : 1);
  say("level", feature_level_max);
  say("follower reads", follower_reads ? 1 : 0);
  say("cold bytes", cold_bytes);
  for (const auto& [kind, mean_ms] : fault_ms) say(kFaultNames[static_cast<std::size_t>(kind)], mean_ms);
  say(disorders_only_pieces ? "disorder of pieces one of" : "disorder one of", disorder_one_of);
  say("skew", shard_skew_ms);
  say("delay", delay_max_us);
  say("zone delay", zone_delay_us);
  say("delay of first nodes", first_node_delay_us);
  say("disk", disk_high_us);
  say("election timeout", election_timeout_ms);
  say("snapshot entries", snapshot_entries);
  say("migration rate", migration_rate);
  say("leases", leases ? 1 : 0);
  say("stubborn leaders", stubborn_leaders ? 1 : 0);
  return text;
}

}  // namespace redraft::sim::shards
