#include "server/replica/clients/writes/watched_keys.h"

#include <algorithm>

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
    Key& entry = databases_[session.db][std::string(key)];
    if (!entry.watchers.try_emplace(session.id(), Watcher{!seen.absent, changes_}).second) continue;
    session.watched.push_back({std::string(key), seen});
    proxied_.key_watched(session);
  }
  observe_store();
  session.writer().ok();
}

void WatchedKeys::unwatch(Session& session) {
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    Key* const key = find(watched.seen.db, watched.key);
    if (key == nullptr) continue;  // another shard has it
    key->watchers.erase(session.id());
    if (key->watchers.empty()) databases_[watched.seen.db].erase(watched.key);
    if (databases_[watched.seen.db].empty()) databases_.erase(watched.seen.db);
  }
  session.watched.clear();
  observe_store();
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
    const bool changed = has_moved || has_changed(session, watched);
    append_command(seen,
                   {.number = changed ? watched.seen.index : state_.applied().value,
                    .db = watched.seen.db,
                    .details = {watched.seen.absent ? 1u : 0u, watched.seen.deadline_ms}},
                   std::span(&key, 1));
  }
  return seen;
}

std::string WatchedKeys::encode_changed() {
  const std::string_view key;
  std::string seen;
  append_command(seen, {.db = commands::WatchedKey::kAlwaysChanged}, std::span(&key, 1));
  return seen;
}

void WatchedKeys::state_replaced() {
  all_changed_ = ++changes_;
  observe_store();
}

WatchedKeys::Key* WatchedKeys::find(std::uint32_t db, std::string_view name) {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return nullptr;
  const auto found = database->second.find(name);
  return found == database->second.end() ? nullptr : &found->second;
}

bool WatchedKeys::has_changed(const Session& session, const Watched& watched) {
  const Key* const key = find(watched.seen.db, watched.key);
  if (key == nullptr || !key->watchers.contains(session.id())) return true;
  const auto [present, since] = key->watchers.at(session.id());
  return std::max(all_changed_, key->changed) > since || (present && key->emptied > since);
}

// The store reports changes only while any key is watched.
void WatchedKeys::observe_store() {
  if (state_.store() != nullptr) state_.store()->observe_watched(databases_.empty() ? nullptr : this);
}

void WatchedKeys::key_changed(std::uint32_t db, std::string_view name) {
  if (Key* const key = find(db, name)) key->changed = ++changes_;
}

// A flush or swap changes only the keys that existed before it or exist now (redis/redis 7.2:src/multi.c,
// touchAllWatchedKeysInDb).
void WatchedKeys::database_changed(std::uint32_t db) {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return;
  ++changes_;
  for (auto& [name, key] : database->second) (state_.store()->exists(db, name) ? key.changed : key.emptied) = changes_;
}

}  // namespace redraft::replica
