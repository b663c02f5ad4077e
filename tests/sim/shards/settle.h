#pragma once

#include "tests/sim/shards/cluster.h"

namespace redraft::sim::shards {

// Runs a cluster without faults until no lock, decision or running job is left and all maps agree. Fails the run if
// that takes more than a minute.
void settle(Cluster& cluster);

}  // namespace redraft::sim::shards
