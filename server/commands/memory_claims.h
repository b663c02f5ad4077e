#pragma once

#include <cstdint>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory_demand.h"

namespace redraft::commands {

// How handlers charge the memory budget (memory_budget.h). All sizes are nominal: the bytes of names, values and live
// elements plus a fixed amount for each. They are the same on every node, whatever its allocator holds.

inline constexpr std::string_view kOverBudget = "OOM command not allowed when used memory would exceed 'maxmemory'.";

// Returns whether the running command is charged to the memory budget. If not, its handler need not compute any size.
[[nodiscard]] bool is_charged(const Context& context);

// The nominal size of a key with its value, 0 if it does not exist. Visits every element.
[[nodiscard]] std::uint64_t nominal_size(Context& context, const Place& place);
[[nodiscard]] std::uint64_t nominal_size(Context& context, const store::Object& value);

// Returns the largest nominal size that a new value at `place` may have. Requires that `is_charged` is true.
[[nodiscard]] std::uint64_t memory_available_for(Context& context, const Place& place);

// Each claim_ function charges the memory budget, or replies with -OOM and returns false. Call it before the command
// changes anything.
[[nodiscard]] bool claim_memory(Context& context, std::uint64_t added, std::uint64_t freed = 0);
// Claims memory for a value of `bytes` that replaces the current value at `place`.
[[nodiscard]] bool claim_value(Context& context, const Place& place, std::uint64_t bytes);
// Claims memory for a string that is created with, or grows to, at least `size` bytes.
[[nodiscard]] bool claim_string_growth(Context& context, std::string_view key, std::uint64_t size);

// Like `execute`, but for a command that a script calls. The leader could not check this command's memory before
// logging the script, so every write is charged to the memory budget here.
void execute_charged(Context& context);

// Applies the internal command kGrantMemory. Its arguments are its name, the maxmemory that the leader knew, and the
// memory budget's new ceiling.
void grant_memory(Context& context);

}  // namespace redraft::commands
