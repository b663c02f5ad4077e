#include "server/replica/clients/writes/watches.h"

#include <algorithm>

namespace redraft::replica {

bool Watches::add(std::uint64_t session, std::uint32_t db, std::string_view key, bool present) {
  return databases_[db][std::string(key)].watchers.try_emplace(session, Watcher{present, changes_}).second;
}

void Watches::use(store::Store& store) {
  store_ = &store;
  store.observe_watched(databases_.empty() ? nullptr : this);
}

void Watches::remove(std::uint64_t session, std::uint32_t db, std::string_view key) {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return;
  const auto found = database->second.find(key);
  if (found == database->second.end()) return;
  found->second.watchers.erase(session);
  if (found->second.watchers.empty()) database->second.erase(found);
  if (database->second.empty()) databases_.erase(database);
}

bool Watches::changed(std::uint64_t session, std::uint32_t db, std::string_view key) const {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return true;
  const auto found = database->second.find(key);
  if (found == database->second.end()) return true;
  const Key& watched = found->second;
  const auto watcher = watched.watchers.find(session);
  if (watcher == watched.watchers.end()) return true;
  const auto [present, since] = watcher->second;
  return std::max(all_changed_, watched.changed) > since || (present && watched.emptied > since);
}

void Watches::key_changed(std::uint32_t db, std::string_view name) {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return;
  const auto found = database->second.find(name);
  if (found != database->second.end()) found->second.changed = ++changes_;
}

void Watches::database_changed(std::uint32_t db) {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return;
  ++changes_;
  for (auto& [name, key] : database->second) (store_->exists(db, name) ? key.changed : key.emptied) = changes_;
}

}  // namespace redraft::replica
