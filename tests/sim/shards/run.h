#pragma once

#include "tests/sim/shards/plan.h"

namespace redraft::sim::shards {

// Runs one seed of a sharded cluster: its creation, load under faults, healing, load without faults, and the checks.
// A plan with a scenario runs that instead.
[[nodiscard]] Outcome simulate(const ShardPlan& plan);

}  // namespace redraft::sim::shards
