#include "server/commands/memory/memory_claims.h"

#include <algorithm>
#include <cstddef>
#include <optional>

#include "base/check.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/memory/memory_budget.h"

namespace redraft::commands {
namespace {

// Frees deleted and overwritten values during a command. They are normally freed between two entries, but one script
// can leave gigabytes of them. Nodes may free them at different times, because no charge to the budget depends on it.
void free_garbage(Context& context, std::uint64_t added) {
  constexpr std::size_t kElementsPerSlice = 4096;
  // A large write first frees about as much as it adds, so that a script that overwrites a value reuses its memory.
  constexpr std::uint64_t kBytesPerElement = 2048;
  if (added >= kBytesPerElement) {
    context.store.free_some(std::min<std::uint64_t>(added / kBytesPerElement, kElementsPerSlice));
  }
  const bool is_small = added < static_cast<std::uint64_t>(context.budget->remaining()) / 16;
  if (context.budget->limit().bytes == 0 && is_small) return;
  while (context.store.garbage() > 0 && context.store.used_memory() > context.budget->limit().bytes) {
    context.store.free_some(kElementsPerSlice);
    context.breather.breathe();
  }
}

}  // namespace

bool is_charged(const Context& context) {
  return context.budget != nullptr && context.budget->active() && context.applying &&
         context.has(Feature::kMemoryBudget);
}

std::string_view budget_error(const Context& context) {
  return context.budget->remaining() < context.budget->remaining_below_limit() ? kOverDataMax : kOverBudget;
}

std::uint64_t overhead_of(const store::Object* value) {
  using enum store::Type;
  const bool has_nodes =
      value != nullptr && (value->type() == kSet || value->type() == kHash || value->type() == kSortedSet);
  return has_nodes ? value->size() * kElementOverhead : 0;
}

std::uint64_t memory_available_for(Context& context, const Place& place) {
  return static_cast<std::uint64_t>(context.budget->remaining()) + nominal_size(context, place);
}

bool fits_budget(Context& context, std::uint64_t added, std::uint64_t freed) {
  free_garbage(context, added);
  if (added <= freed + static_cast<std::uint64_t>(context.budget->remaining())) return true;
  context.reply.error(budget_error(context));
  return false;
}

bool claim_memory(Context& context, std::uint64_t added, std::uint64_t freed, std::uint64_t overhead) {
  if (!is_charged(context)) return true;
  if (!fits_budget(context, added, freed)) return false;
  if (added > freed && added + overhead > freed + static_cast<std::uint64_t>(context.budget->remaining_on_machines())) {
    return context.reply.error(kOverDataMax), false;
  }
  context.budget->charge(static_cast<std::int64_t>(added) - static_cast<std::int64_t>(freed), overhead);
  return true;
}

bool claim_value(Context& context, const Place& place, std::uint64_t bytes, std::uint64_t overhead) {
  return !is_charged(context) ||
         claim_memory(context, kNominalKeyBytes + place.key.size() + bytes, nominal_size(context, place), overhead);
}

bool claim_string_growth(Context& context, std::string_view key, std::uint64_t size) {
  if (!is_charged(context)) return true;
  const std::uint64_t before = nominal_size(context, {context.db, key});
  const std::uint64_t after = kNominalKeyBytes + key.size() + size;
  return after <= before || claim_memory(context, after, before);
}

void grant_memory(Context& context) {
  const auto number = [&](std::size_t position) {
    const std::optional<std::int64_t> value = resp::parse_int64(context.argument(position));
    ensure(value.has_value(), "a memory grant consists of numbers");
    return *value;
  };
  if (context.argument(0) == kMachineGrant) {
    context.budget->grant({number(1), entry_number(context, 2), entry_number(context, 3)});
    return context.reply.ok();
  }
  MemoryBudget::Grant grant{.ceiling = number(2)};
  if (context.argument_count() == 5) {
    grant.per_write = number(3);
    grant.refunds_above = number(4);
  }
  if (context.budget != nullptr) context.budget->grant(entry_number(context, 1), grant);
  context.reply.ok();
}

}  // namespace redraft::commands
