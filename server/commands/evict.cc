#include "server/commands/evict.h"

#include <array>
#include <span>

#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"
#include "server/commands/shard_access.h"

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
    changed(context, key);
    context.notify(Event::kEvicted, "evicted", key);
    ++removed;
  }
  context.reply.integer(static_cast<std::int64_t>(removed));
  return removed;
}

}  // namespace redraft::commands
