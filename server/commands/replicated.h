#pragma once

#include <cstdint>

#include "server/store/store.h"

// These functions maintain INFO's master_left_out: the number of keys and commands from the source of REPLICAOF that
// could not be replicated. From feature level 3 the count is replicated state, which changes in the same transaction as
// the position in the source's stream. A full resync has a separate count, which replaces the main count when the
// resync's data replace the current data.

namespace redraft::commands {

// Returns the number of left-out keys and commands, summed over the current data and a full resync in progress.
[[nodiscard]] std::uint64_t left_out_count(const store::Store& store);
// Counts one command from the source of REPLICAOF that has failed here.
void count_left_out(store::Store& store);
// Resets the count of left-out keys and commands when the cluster stops replicating from its source.
void forget_left_out(store::Store& store);

}  // namespace redraft::commands
