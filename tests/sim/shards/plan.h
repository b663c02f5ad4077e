#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "tests/sim/world.h"

namespace redraft::sim::shards {

// The range from which each seed draws its number of shards.
struct ShardCount {
  std::uint64_t low = 0;
  std::uint64_t high = 0;
};

struct Scenario;

// The cluster, the load and the faults of one seed.
struct ShardPlan {
  // A cluster with more shards than this has three nodes in each, and always ends with a rebalance.
  static constexpr std::uint64_t kSmallMax = 5;
  // The name for a seed without a scenario.
  static constexpr std::string_view kMixedRun = "mixed";

  std::uint64_t seed = 1;
  const Scenario* scenario = nullptr;  // if it is set, it replaces the random operator, load and faults
  std::uint64_t shards = 3;
  std::uint64_t nodes_per_shard = 3;
  // So many shards form the cluster before the load starts. If that is 1, the first shard starts unsharded, with all
  // slots. The others join later.
  std::uint64_t first_shards = 3;
  bool meets_by_directive = false;
  bool removes_shard = false;
  bool ends_balanced = false;
  std::uint64_t operator_ms = 300;  // the mean pause between the operator's commands

  std::uint64_t clients = 5;
  std::uint64_t proxied_clients = 0;  // how many of the clients use proxy ports
  std::uint64_t groups = 2;           // how many groups of keys are in use at a time
  std::uint64_t slots = 8;            // how many slots have keys
  std::uint64_t burst_ms = 200;       // the clients start a burst of requests at this interval
  std::uint64_t cold_bytes = 0;       // the size of each slot's values that only moves touch
  std::uint64_t reads_in_ten = 4;     // the share of requests that only read
  std::uint64_t load_us = 4'000'000;  // how long load and faults last
  bool follower_reads = false;
  bool searches = false;  // adds clients that search documents; set by --searches, not by the seed

  std::map<FaultKind, std::uint64_t> fault_ms;  // the mean interval of each kind of fault
  std::uint64_t disorder_one_of = 0;            // of the messages between shards, which are lost, late or repeated
  bool disorders_only_pieces = false;           // the disorder spares all messages but the pieces of moves
  std::uint64_t shard_skew_ms = 0;              // how far each shard's wall clocks may be off
  std::uint64_t delay_max_us = 300;             // between shards
  // The delay between the nodes of a shard, and between a proxy and the nodes of other zones. 0: there is one zone.
  std::uint64_t zone_delay_us = 0;
  std::uint64_t first_node_delay_us = 0;  // added between the first node of a shard and the others
  std::uint64_t disk_high_us = 400;

  std::uint32_t election_timeout_ms = 300;
  std::uint64_t snapshot_entries = 1'000'000;
  std::uint64_t tail_entries = 10'000;
  std::uint64_t migration_rate = 0;
  bool leases = false;
  bool retries_writes = true;
  std::uint32_t feature_level_max = 0;  // 0: the newest level
  std::string keyspace_events;
  // Each shard's first node is its preferred leader, and has such a long election timeout that it goes on leading for
  // seconds after the others have replaced it.
  bool stubborn_leaders = false;

  bool print_trace = false;

  // `kind` is the name of a scenario, or kMixedRun. If it is empty, the odd seeds take turns among the scenarios.
  [[nodiscard]] static ShardPlan draw(std::uint64_t seed, ShardCount count, std::string_view kind = {});
  [[nodiscard]] bool has_wrong_clocks() const {
    return shard_skew_ms != 0 || fault_ms.contains(FaultKind::kShardClocks);
  }
  [[nodiscard]] std::string describe() const;
};

}  // namespace redraft::sim::shards
