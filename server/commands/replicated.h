#pragma once

#include <cstdint>

#include "server/store/store.h"

// The number of keys and commands of the source (REPLICAOF) that did not arrive: INFO's master_left_out. From feature
// level 3 it is replicated state, which changes in the same transaction as the position in the source's stream. A dump
// has a count of its own, which replaces the other one when the dump replaces the data.

namespace redraft::commands {

// Returns the sum for the present data and for a dump that is being loaded.
[[nodiscard]] std::uint64_t left_out_count(const store::Store& store);
// Counts one command of a source's batch that has failed.
void count_left_out(store::Store& store);
// Resets the count when the cluster stops following.
void forget_left_out(store::Store& store);

}  // namespace redraft::commands
