#include "server/commands/evict.h"

#include <array>
#include <span>
#include <string>
#include <vector>

#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/memory_budget.h"
#include "server/commands/memory/nominal_size.h"
#include "server/commands/shards/shard_access.h"
#include "server/store/scan_cursor.h"

namespace redraft::commands {
namespace {

// Prefetches the keys of the next victims, beginning with the one at argument `first`.
void prefetch_victims(const Context& context, std::size_t first) {
  std::array<store::Store::KeyName, store::Store::kPrefetchMax> names;
  std::size_t count = 0;
  for (std::size_t i = first; i + 2 < context.argument_count() && count < names.size(); i += 3) {
    const auto db = static_cast<std::uint32_t>(entry_number(context, i));
    names[count++] = {.db = db, .name = context.argument(i + 2), .changes = true};
  }
  context.store.prefetch(std::span(names).first(count));
}

void report_evicted(Context& context, std::string_view key) {
  changed(context, key);
  context.notify(Event::kEvicted, "evicted", key);
}

// Evicts keys of `context.db` from `cursor` to the end of the database, while the budget is overdrawn.
std::uint64_t evict_from(Context& context, std::uint64_t cursor, bool only_with_ttl) {
  constexpr std::size_t kKeysPerScan = 16;
  std::uint64_t removed = 0;
  std::vector<std::string> victims;
  Breaths breaths(context);
  do {
    victims.clear();
    cursor = context.store.scan_sorted(context.db, cursor, kKeysPerScan, context.breather, [&](const store::Key& key) {
      if (!only_with_ttl || key.deadline_ms() != 0) victims.emplace_back(key.name());
    });
    for (const std::string& key : victims) {
      if (!context.budget->overdrawn() || !is_free_here(context.store.shards(), key)) continue;
      context.budget->charge(-static_cast<std::int64_t>(nominal_size(context, {context.db, key})));
      remove_key(context, key);
      report_evicted(context, key);
      ++removed;
    }
    breaths.step();
  } while (cursor != 0 && context.budget->overdrawn());
  return removed;
}

}  // namespace

std::uint64_t evicted_bytes(const Context& context) {
  return entry_number(context, 1);
}

std::uint64_t evict(Context& context) {
  std::uint64_t removed = 0;
  Breaths breaths(context);
  for (std::size_t i = 2; i + 2 < context.argument_count(); i += 3) {
    breaths.step();
    if ((i - 2) / 3 % store::Store::kPrefetchMax == 0) prefetch_victims(context, i);
    const std::uint64_t db = entry_number(context, i);
    const std::uint64_t index = entry_number(context, i + 1);
    const std::string_view key = context.argument(i + 2);
    if (db >= context.store.database_count() || !is_free_here(context.store.shards(), key)) continue;
    context.db = static_cast<std::uint32_t>(db);
    if (context.store.changed_since(context.db, key, index) || !remove_key(context, key)) continue;
    report_evicted(context, key);
    ++removed;
  }
  context.reply.integer(static_cast<std::int64_t>(removed));
  return removed;
}

std::uint64_t evict_overdraft(Context& context) {
  const std::string policy = context.store.setting("maxmemory-policy").value_or("noeviction");
  const bool may_evict = policy != "noeviction" && !context.store.expiry_paused();
  const bool only_with_ttl = policy.starts_with("volatile-");
  const store::ScanCursor start{.slot = static_cast<std::uint32_t>(context.random.below(store::kSlotCount))};
  const std::uint32_t selected = context.db;
  std::uint64_t removed = 0;
  for (const std::uint64_t cursor : {start.number(), std::uint64_t{0}}) {
    for (context.db = 0; may_evict && context.db < context.store.database_count(); ++context.db) {
      // The count includes expired keys, so it differs between nodes, but only where the scan would find no victim.
      if (only_with_ttl && context.store.counts(context.db).expires == 0) continue;
      if (context.budget->overdrawn()) removed += evict_from(context, cursor, only_with_ttl);
    }
  }
  context.db = selected;
  if (context.budget->overdrawn()) context.budget->stop_evicting();
  // A Redis replica must get the deletions before the effects of the write.
  if (Effects* const effects = context.surroundings.effects()) effects->flush();
  return removed;
}

}  // namespace redraft::commands
