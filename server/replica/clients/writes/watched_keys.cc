#include "server/replica/clients/writes/watched_keys.h"

#include <cstdint>

#include "server/commands/watch.h"

namespace redraft::replica {

WatchedKeys::WatchedKeys(const ClientServices& services, ProxiedClients& proxied)
    : group_(services.group), state_(services.state), proxied_(proxied) {}

void WatchedKeys::watch(Session& session, Arguments arguments) {
  // A key that has expired by now counts as absent, even if no entry carries that time yet.
  const std::uint64_t clock_ms = group_.clock_ms();
  store::Steps steps(state_.breather());
  for (const std::string_view key : arguments.subspan(1)) {
    steps.step();
    const commands::WatchedKey seen =
        commands::watch_key(*state_.store(), session.db, key, clock_ms, state_.applied().value);
    if (!watches_.add(session.id(), session.db, key, !seen.absent)) continue;
    session.watched.push_back({std::string(key), seen});
    proxied_.key_watched(session);
  }
  watches_.use(*state_.store());
  session.writer().ok();
}

void WatchedKeys::unwatch(Session& session) {
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    watches_.remove(session.id(), watched.seen.db, watched.key);
  }
  session.watched.clear();
  if (state_.store() != nullptr) watches_.use(*state_.store());
}

void WatchedKeys::end_transaction(Session& session) {
  session.transaction = {};
  if (!session.watched.empty()) unwatch(session);
}

std::string WatchedKeys::encode(const Session& session) {
  std::string seen;
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    if (watched.shard != store::kNoShard) continue;  // that shard checks it
    const std::string_view key = watched.key;
    const store::SlotTable& slots = state_.store()->shards().slots;
    const bool has_moved = slots.active() && slots.at(store::slot_of(key)).arrived > watched.seen.index;
    const bool changed = has_moved || watches_.changed(session.id(), watched.seen.db, key);
    append_command(seen,
                   {.number = changed ? watched.seen.index : state_.applied().value,
                    .db = watched.seen.db,
                    .details = {watched.seen.absent ? 1u : 0u, watched.seen.deadline_ms}},
                   std::span(&key, 1));
  }
  return seen;
}

void WatchedKeys::state_replaced() {
  watches_.change_all();
  watches_.use(*state_.store());
}

}  // namespace redraft::replica
