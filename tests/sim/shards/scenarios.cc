#include "tests/sim/shards/scenarios.h"

#include <algorithm>

namespace redraft::sim::shards {
namespace {

void with_followers(Random&, ShardPlan& plan) {
  plan.nodes_per_shard = 3;
}

void with_previous_level(Random&, ShardPlan& plan) {
  plan.nodes_per_shard = 3;
  plan.feature_level_max = commands::kFloorLevel;
}

void with_stubborn_leaders(Random&, ShardPlan& plan) {
  plan.nodes_per_shard = 3;
  plan.stubborn_leaders = true;
  plan.leases = false;
}

void with_zones(Random& random, ShardPlan& plan) {
  with_stubborn_leaders(random, plan);
  plan.zone_delay_us = random.between(3'000, 10'000);
}

void with_zones_at_times(Random& random, ShardPlan& plan) {
  plan.nodes_per_shard = 3;
  if (random.chance(1, 2)) plan.zone_delay_us = random.between(500, 2'000);
}

// The promised times hold for the default election timeout.
void with_default_timeout(Random& random, ShardPlan& plan) {
  plan.nodes_per_shard = random.chance(1, 4) ? 5 : 3;
  plan.election_timeout_ms = 1000;
  plan.disk_high_us = 400;
}

void with_distant_node_at_times(Random& random, ShardPlan& plan) {
  with_default_timeout(random, plan);
  if (random.chance(1, 3)) plan.first_node_delay_us = random.between(5'000, 40'000);
}

void with_one_shard(Random&, ShardPlan& plan) {
  plan.nodes_per_shard = 3;
  plan.shards = plan.first_shards = 1;
}

void with_late_group(Random&, ShardPlan& plan) {
  plan.nodes_per_shard = 3;
  plan.first_shards = plan.shards - 1;
  plan.meets_by_directive = true;
}

// A first shard that starts alone has all slots, so its emptied nodes would found a complete cluster.
void with_any_founder(Random& random, ShardPlan& plan) {
  if (random.chance(2, 3)) plan.first_shards = 1;
}

void with_different_clocks(Random& random, ShardPlan& plan) {
  plan.shard_skew_ms = random.skewed(50, 1'000);
}

void with_expiry_events(Random& random, ShardPlan& plan) {
  plan.keyspace_events = "Ex";
  if (random.chance(1, 2)) plan.migration_rate = random.between(50'000, 200'000);
}

void with_string_events(Random&, ShardPlan& plan) {
  plan.keyspace_events = "K$";
}

void with_messages(Random&, ShardPlan& plan) {
  plan.nodes_per_shard = 3;
  plan.keyspace_events = "E$";
}

}  // namespace

std::span<const Scenario> scenarios() {
  using enum planted::Bug;
  static const std::vector<Scenario> all{
      {"emptied-shard",
       2,
       play_emptied_shard,
       {kLinkWithoutIdentity, kFounderKeepsServing, kEmptiedShardJoins},
       with_any_founder},
      {"joining-group", 2, play_joining_group, {kWaitedRequestUnchecked}, with_late_group},
      {"two-copies", 2, play_two_copies, {kOldCopyKeepsServing}, with_followers},
      {"busy-expiry", 2, play_busy_expiry, {kShiftOnEveryCrossing}, with_different_clocks},
      {"expiry-in-move", 2, play_expiry_in_move, {kExpiryEventTwice}, with_expiry_events},
      {"expiry-in-transaction", 2, play_expiry_in_transaction},
      {"stepwise-transaction", 2, play_stepwise_transaction},
      {"retried-id", 2, play_retried_id, {kIdFollowsWatch}},
      {"script-transaction", 2, play_script_transaction, {kScriptsRunByHalf}},
      {"counted-keys", 2, play_counted_keys},
      {"crashing-part", 2, play_crashing_part, {kCommittedPartSkipped}},
      {"poisoned-transaction", 2, play_poisoned_transaction, {kCrossShardPoisonIgnored}},
      {"full-participant", 2, play_full_participant, {kConsentUnchecked}},
      {"deep-reply", 2, play_deep_reply, {kShallowReplyScanner}},
      {"shard-down",
       3,
       play_shard_down,
       {kDownShardReportedOk, kLockForDoomedAttempt, kSubscriberNeedsAllShards},
       with_string_events},
      {"stuck-definition", 2, play_stuck_definition, {kDefinitionsLockKeys}},
      {"stuck-key", 3, play_stuck_key, {kScanWaitsForStuckLock}},
      {"cut-leaders", 2, play_cut_leaders, {kNoRelayBetweenLeaders}, with_followers},
      {"stale-copy", 2, play_stale_copy, {}, with_followers},
      {"returning-majority", 1, play_returning_majority, {}, with_one_shard},
      {"failover", 1, play_failover, {kReplyDroppedUnconfirmed, kReadResentAfterWrite}, with_followers},
      {"sharded-failover", 2, play_failover, {}, with_followers},
      {"failover-at-previous-level", 2, play_failover, {}, with_previous_level},
      {"broken-links",
       1,
       play_broken_links,
       {kCreditLost, kReplyToOtherStream, kRequestAfterSessionEnd},
       with_followers},
      {"sharded-broken-links", 2, play_broken_links, {}, with_followers},
      {"silent-proxy", 1, play_silent_proxy, {kSilentProxyKeepsSessions}, with_followers},
      {"standalone-proxy", 1, play_standalone_proxy, {}, with_zones_at_times},
      {"sharded-standalone-proxy", 2, play_standalone_proxy, {}, with_zones_at_times},
      {"deposed-leader", 1, play_deposed_leader, {kOldTermBelieved}, with_stubborn_leaders},
      {"restored-cluster", 1, play_restored_cluster, {kResentAfterRestore}, with_one_shard},
      {"orderly-stop", 1, play_orderly_stop, {kPopClosedWithoutOutcome}},
      {"sharded-orderly-stop", 2, play_orderly_stop},
      {"messages", 1, play_messages, {kMessageRepeated, kMessageSkipped}, with_messages},
      {"sharded-messages", 2, play_messages, {kMessageForwardedTwice, kMessageOvertaken}, with_messages},
      {"distant-reads", 1, play_distant_reads, {kMarkConfirmedBeforeRead, kMarkConfirmedInOldTerm}, with_zones},
      {"sharded-distant-reads", 2, play_distant_reads, {}, with_zones},
      {"degraded-machine", 1, play_degraded_machine, {kDegradedLeaderStays}, with_default_timeout},
      {"degraded-path", 1, play_degraded_path, {kNoDetour}, with_default_timeout},
      {"healthy-leader",
       1,
       play_healthy_leader,
       {kEquallySlowLeaderMoves, kDistanceTakenForDelay},
       with_distant_node_at_times},
      {"cut-off-workers", 1, play_cut_off_workers, {kPopGivenUpEarly}, with_default_timeout},
      {"id-in-move", 3, play_id_in_move},
  };
  return all;
}

const Scenario* find_scenario(std::string_view name) {
  const auto found = std::ranges::find(scenarios(), name, &Scenario::name);
  return found == scenarios().end() ? nullptr : &*found;
}

}  // namespace redraft::sim::shards
