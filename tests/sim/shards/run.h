#pragma once

#include "tests/sim/shards/plan.h"

namespace redraft::sim::shards {

// Runs one seed of a sharded cluster: its creation, load under faults, healing, load without faults, and the checks.
[[nodiscard]] Outcome simulate(const ShardPlan& plan);

}  // namespace redraft::sim::shards
