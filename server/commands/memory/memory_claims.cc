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
  while (context.store.garbage() > 0 && context.store.used_memory() > context.budget->limit().bytes) {
    context.store.free_some(kElementsPerSlice);
    context.breather.breathe();
  }
}

}  // namespace

bool is_charged(const Context& context) {
  return context.budget != nullptr && context.budget->limit().bytes != 0 && context.applying &&
         context.has(Feature::kMemoryBudget);
}

std::uint64_t memory_available_for(Context& context, const Place& place) {
  return static_cast<std::uint64_t>(context.budget->remaining()) + nominal_size(context, place);
}

bool fits_budget(Context& context, std::uint64_t added, std::uint64_t freed) {
  free_garbage(context, added);
  if (added <= freed + static_cast<std::uint64_t>(context.budget->remaining())) return true;
  context.reply.error(kOverBudget);
  return false;
}

bool claim_memory(Context& context, std::uint64_t added, std::uint64_t freed) {
  if (!is_charged(context)) return true;
  if (!fits_budget(context, added, freed)) return false;
  context.budget->charge(static_cast<std::int64_t>(added) - static_cast<std::int64_t>(freed));
  return true;
}

bool claim_value(Context& context, const Place& place, std::uint64_t bytes) {
  return !is_charged(context) ||
         claim_memory(context, kNominalKeyBytes + place.key.size() + bytes, nominal_size(context, place));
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
  MemoryBudget::Grant grant{.ceiling = number(2)};
  if (context.argument_count() == 5) {
    grant.per_write = number(3);
    grant.refunds_above = number(4);
  }
  if (context.budget != nullptr) context.budget->grant(entry_number(context, 1), grant);
  context.reply.ok();
}

}  // namespace redraft::commands
