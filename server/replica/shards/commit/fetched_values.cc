#include "server/replica/shards/commit/fetched_values.h"

#include "server/commands/key_transfer.h"
#include "server/commands/watch.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

std::optional<std::string> fetch_values(store::Store& store, std::span<const std::string> keys,
                                        std::optional<std::uint32_t> db, std::uint64_t max_bytes,
                                        store::Breather& breather) {
  // A value that takes this many times the limit in memory is not encoded just to find that it is too large.
  constexpr std::uint64_t kMemoryPerEncodedByte = 8;
  store::Encoder values;
  store::Steps steps(breather);
  for (std::uint32_t one = 0; one < store.database_count(); ++one) {
    if ((db && one != *db) || store.counts(one).keys == 0) continue;
    for (const std::string& name : keys) {
      steps.step();
      const store::Key* const key = store.find(one, name);
      if (key == nullptr) continue;
      if (key->object() != nullptr && key->object()->memory() / kMemoryPerEncodedByte > max_bytes) return std::nullopt;
      commands::encode_key(store, one, name, key, values, breather);
      if (values.size() > max_bytes) return std::nullopt;
    }
  }
  return values.take();
}

std::string describe_for_watch(const store::Store& store, std::span<const std::string> keys, std::uint32_t db,
                               std::uint64_t clock_ms, std::uint64_t index) {
  std::string watched;
  for (const std::string_view key : keys) {
    const commands::WatchedKey seen = commands::watch_key(store, db, key, clock_ms, index);
    append_command(watched, {.number = index, .db = db, .details = {seen.absent ? 1U : 0U, seen.deadline_ms}},
                   std::span(&key, 1));
  }
  return watched;
}

}  // namespace redraft::replica
