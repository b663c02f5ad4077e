#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "server/store/store.h"

namespace redraft::replica {

// Tracks exactly which watched keys have changed, up to this node's applied index. The replicated table
// (store/watch_table.h) occasionally confuses two keys, so EXEC consults it only for entries that are still in flight.
class Watches final : public store::Observer {
 public:
  // `present` says whether the key existed when it was watched. Returns false if the session already watches the key.
  bool add(std::uint64_t session, std::uint32_t db, std::string_view key, bool present);
  void remove(std::uint64_t session, std::uint32_t db, std::string_view key);
  [[nodiscard]] bool changed(std::uint64_t session, std::uint32_t db, std::string_view key) const;
  // Marks all keys as changed. Called when a snapshot has replaced the state, so that the actual changes are unknown.
  void change_all() { all_changed_ = ++changes_; }
  // Sets the store that holds the keys. It reports changes while any key is watched, and must outlive this object.
  void use(store::Store& store);

  void key_changed(std::uint32_t db, std::string_view name) override;
  // Called when a database is flushed or swapped. Only keys that existed before or exist now count as changed
  // (redis/redis 7.2:src/multi.c, touchAllWatchedKeysInDb).
  void database_changed(std::uint32_t db) override;
  void key_missed(std::uint32_t, std::string_view) override {}

 private:
  // Times here are values of the counter `changes_`, so that a change costs the same however many sessions watch the
  // key.
  struct Watcher {
    bool present = false;
    std::uint64_t since = 0;
  };
  struct Key {
    std::map<std::uint64_t, Watcher> watchers;  // by session id
    std::uint64_t changed = 0;
    // When its database was flushed or swapped, which is a change for watchers that saw the key.
    std::uint64_t emptied = 0;
  };
  using Keys = std::map<std::string, Key, std::less<>>;

  std::map<std::uint32_t, Keys> databases_;
  std::uint64_t changes_ = 0;
  std::uint64_t all_changed_ = 0;
  const store::Store* store_ = nullptr;
};

}  // namespace redraft::replica
