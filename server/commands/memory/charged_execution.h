#pragma once

#include "server/commands/context.h"
#include "server/commands/memory/memory_budget.h"

namespace redraft::commands {

// Returns the budget to which a script or transaction is charged its net growth, or nullptr if there is none or the
// entry lacks kNetGrowthBudget.
[[nodiscard]] MemoryBudget* net_growth_budget(const Context& context);

// Returns the nominal size of the keys that the command names, in its own database.
[[nodiscard]] std::int64_t size_of_named_keys(Context& context);

// Like `execute`, for a command in a script or in a transaction with open-ended writes. Charges the memory budget what
// the command adds, and refunds what it pops, trims, overwrites or deletes. A script's command gets -OOM if it may not
// fit, because the leader could not check it before logging the script.
void execute_charged(Context& context);

// Calls `run` for any other logged command, while MemoryBudget::refunds_ordinary_writes. Refunds what the command
// frees. What it adds is not charged, because the leader has subtracted that from its grants.
void run_refunding(Context& context, void (*run)(Context&));

}  // namespace redraft::commands
