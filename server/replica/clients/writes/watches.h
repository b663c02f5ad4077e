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
  // Starts watching a key for a session, or returns false if the session already watches it. `present` is true if the
  // key exists at the time of the WATCH.
  bool add(std::uint64_t session, std::uint32_t db, std::string_view key, bool present);
  void remove(std::uint64_t session, std::uint32_t db, std::string_view key);
  [[nodiscard]] bool changed(std::uint64_t session, std::uint32_t db, std::string_view key) const;
  // Marks all watched keys as changed. Called when a snapshot has replaced the state, because the actual changes are
  // then unknown.
  void change_all() { all_changed_ = ++changes_; }
  // Sets the store that holds the keys. The store reports changes to this object while any key is watched, and must
  // outlive this object.
  void use(store::Store& store);

  void key_changed(std::uint32_t db, std::string_view name) override;
  // Called when a database is flushed or swapped. Only keys that existed before or exist now count as changed
  // (redis/redis 7.2:src/multi.c, touchAllWatchedKeysInDb).
  void database_changed(std::uint32_t db) override;
  void key_missed(std::uint32_t, std::string_view) override {}

 private:
  // The fields `since`, `changed` and `emptied` below hold values of the counter `changes_`, which acts as a logical
  // clock. A change then updates one number, however many sessions watch the key.
  struct Watcher {
    bool present = false;
    std::uint64_t since = 0;
  };
  struct Key {
    std::map<std::uint64_t, Watcher> watchers;  // by session id
    std::uint64_t changed = 0;
    // The value of `changes_` when the key's database was last flushed or swapped. That counts as a change only for
    // sessions that watched the key while it existed.
    std::uint64_t emptied = 0;
  };
  using Keys = std::map<std::string, Key, std::less<>>;

  std::map<std::uint32_t, Keys> databases_;
  std::uint64_t changes_ = 0;
  std::uint64_t all_changed_ = 0;
  const store::Store* store_ = nullptr;
};

}  // namespace redraft::replica
