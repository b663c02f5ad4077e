#pragma once

#include <cstdint>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/nominal_size.h"

namespace redraft::commands {

// How handlers charge the memory budget (memory_budget.h). All sizes are nominal (nominal_size.h).

inline constexpr std::string_view kOverBudget = "OOM command not allowed when used memory would exceed 'maxmemory'.";
inline constexpr std::string_view kOverDataMax =
    "OOM command not allowed when used memory would exceed 'data-memory-max'.";
// Returns the error for the limit that leaves less.
[[nodiscard]] std::string_view budget_error(const Context& context);

// How much more than its nominal size an element of a set, hash or sorted set may take.
inline constexpr std::uint64_t kElementOverhead = 48;
[[nodiscard]] std::uint64_t overhead_of(const store::Object* value);

// Returns whether the running command is charged to the memory budget. If not, its handler need not compute any size.
[[nodiscard]] bool is_charged(const Context& context);

// Returns the largest nominal size that a new value at `place` may have. Requires that `is_charged` is true.
[[nodiscard]] std::uint64_t memory_available_for(Context& context, const Place& place);

// Returns true if the budget has `added` bytes left after `freed` bytes are refunded. Otherwise replies with -OOM.
[[nodiscard]] bool fits_budget(Context& context, std::uint64_t added, std::uint64_t freed);
// Each claim_ function charges the memory budget, or replies with -OOM and returns false. Call it before the command
// changes anything.
[[nodiscard]] bool claim_memory(Context& context, std::uint64_t added, std::uint64_t freed = 0,
                                std::uint64_t overhead = 0);
// Claims memory for a value of `bytes` that replaces the current value at `place`.
[[nodiscard]] bool claim_value(Context& context, const Place& place, std::uint64_t bytes, std::uint64_t overhead = 0);
// Claims memory for a string that is created with, or grows to, at least `size` bytes.
[[nodiscard]] bool claim_string_growth(Context& context, std::string_view key, std::uint64_t size);

// Applies the internal command kGrantMemory. Its arguments are its name, the maxmemory that the leader knew, and the
// values of a MemoryBudget::Grant. With the name kMachineGrant, the values of a MachineGrant follow instead.
inline constexpr std::string_view kMachineGrant = "machines";
void grant_memory(Context& context);

}  // namespace redraft::commands
