#pragma once

#include <cstdint>

#include "server/commands/context.h"

namespace redraft::commands {

// The entry command kEvict: what the leader chose to delete for want of memory. Arguments: name, bytes that this should
// free, then for each key its database, the index at which it was chosen, and its name. A key that was written after
// that index stays (redis-semantics, "Memory"). Returns how many went.
std::uint64_t evict(Context& context);

// Evicts keys until the memory budget is no longer overdrawn, and returns how many. An overdraft means that the writes
// in flight have added more than everything that was evictable before them. The next write is already in the log and
// cannot wait for the leader's choice, so every node evicts the same keys, from a random place in the order of SCAN.
std::uint64_t evict_overdraft(Context& context);

// What the leader expected to become free.
[[nodiscard]] std::uint64_t evicted_bytes(const Context& context);

}  // namespace redraft::commands
