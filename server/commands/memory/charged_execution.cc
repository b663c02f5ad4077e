#include "server/commands/memory/charged_execution.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "server/commands/memory/memory_claims.h"

namespace redraft::commands {
namespace {

using KeyNames = std::vector<std::string_view>;

// Returns true if the budget has room for the most that an ordinary write can add. Otherwise replies with -OOM.
bool demand_fits(Context& context, std::uint64_t bytes) {
  const bool is_tight = bytes > static_cast<std::uint64_t>(context.budget->remaining());
  return fits_budget(context, bytes,
                     is_tight ? overwritten_bytes(context.store, context.db, *context.command, context.arguments) : 0);
}

std::int64_t size_of_keys(Context& context, const KeyNames& names) {
  std::uint64_t bytes = 0;
  Breaths breaths(context);
  for (const std::string_view name : names) {
    breaths.step();
    bytes += nominal_size(context, {context.db, name});
  }
  return static_cast<std::int64_t>(bytes);
}

// ---- Without kNetGrowthBudget, the contents of elements are refunded only when their whole key is deleted

struct Outline {
  std::int64_t bytes = 0;
  bool has_collection = false;
};

Outline outline_of(Context& context, const KeyNames& names) {
  Outline outline;
  Breaths breaths(context);
  for (const std::string_view name : names) {
    breaths.step();
    const store::Key* const key = peek_key(context.store, context.db, name);
    if (key == nullptr) continue;
    const std::uint64_t value = key->object() == nullptr ? key->size() : nominal_outline(context, *key->object());
    outline.bytes += static_cast<std::int64_t>(kNominalKeyBytes + name.size() + value);
    outline.has_collection = outline.has_collection || !store::record_of(key->type()).sized_in_bytes;
  }
  return outline;
}

void legacy_execute_charged(Context& context) {
  const Command& command = *context.command;
  MemoryDemand demand = memory_demand(command, context.arguments);
  if (demand.open_ended != 0) return execute(context);
  if (command.id == CommandId::kXreadgroup) demand.bytes = kNominalPendingBytes;
  const KeyNames names = distinct_keys(command, context.arguments);
  if (command.id == CommandId::kDel || command.id == CommandId::kUnlink) {
    const std::int64_t freed = size_of_keys(context, names);
    execute(context);
    return context.budget->charge(-freed);
  }
  if (demand.any() && !demand_fits(context, demand.bytes)) return;
  const Outline before = outline_of(context, names);
  execute(context);
  const Outline after = outline_of(context, names);
  std::int64_t bytes = after.bytes - before.bytes;
  if (demand.any() && after.has_collection) {
    for (const std::string_view argument : context.arguments.subspan(2)) {
      bytes += static_cast<std::int64_t>(argument.size());
    }
  }
  context.budget->charge(bytes);
}

// ---- With kNetGrowthBudget

std::int64_t size_of_databases(Context& context, std::uint32_t first, std::uint32_t end) {
  std::uint64_t bytes = 0;
  for (std::uint32_t db = first; db < end; ++db) {
    context.store.for_each_key(db, context.breather,
                               [&](const store::Key& key) { bytes += nominal_size(context, key); });
  }
  return static_cast<std::int64_t>(bytes);
}

// Calls `run`, and returns by how much the command's growth exceeds what was charged meanwhile.
std::int64_t uncharged_growth(Context& context, void (*run)(Context&)) {
  const CommandId id = context.command->id;
  const std::uint32_t db = context.db;
  const KeyNames names = distinct_keys(*context.command, context.arguments);
  const auto measure = [&]() -> std::int64_t {
    // These two can write to another database. COPY claims its exact growth itself, and MOVE has none.
    if (id == CommandId::kCopy || id == CommandId::kMove) return 0;
    if (id == CommandId::kFlushdb) return size_of_databases(context, db, db + 1) - context.budget->charged();
    if (id != CommandId::kFlushall) return size_of_keys(context, names) - context.budget->charged();
    return size_of_databases(context, 0, context.store.database_count()) - context.budget->charged();
  };
  const std::int64_t before = measure();
  run(context);
  return measure() - before;
}

void execute_charging_net_growth(Context& context) {
  const Command& command = *context.command;
  const std::uint64_t bytes =
      command.growth == Growth::kUnchecked ? kNominalPendingBytes : memory_demand(command, context.arguments).bytes;
  if (context.from_script && bytes != 0 && !demand_fits(context, bytes)) return;
  const bool is_packed = (command.categories & (kList | kStream)) != 0;
  const std::uint64_t overhead = is_packed ? 0 : (context.argument_count() - 1) * kElementOverhead / 2;
  // Measuring costs as much as the command. Far from the machines' limit, the arguments serve as an upper bound.
  MemoryBudget& budget = *context.budget;
  if (budget.limit().bytes != 0 || command.growth == Growth::kUnchecked ||
      static_cast<std::uint64_t>(budget.remaining()) < budget.request_bytes() / 2) {
    return budget.charge(uncharged_growth(context, execute), overhead);
  }
  execute(context);
  budget.charge(static_cast<std::int64_t>(bytes), overhead);
}

}  // namespace

MemoryBudget* net_growth_budget(const Context& context) {
  return is_charged(context) && context.has(Feature::kNetGrowthBudget) ? context.budget : nullptr;
}

std::int64_t size_of_named_keys(Context& context) {
  return size_of_keys(context, distinct_keys(*context.command, context.arguments));
}

void execute_charged(Context& context) {
  if (!context.command->is(kWrite) || !is_charged(context)) return execute(context);
  context.has(Feature::kNetGrowthBudget) ? execute_charging_net_growth(context) : legacy_execute_charged(context);
}

void run_refunding(Context& context, void (*run)(Context&)) {
  if (!context.command->is(kWrite) || net_growth_budget(context) == nullptr) return run(context);
  context.budget->charge(std::min<std::int64_t>(uncharged_growth(context, run), 0));
}

}  // namespace redraft::commands
