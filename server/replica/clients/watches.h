#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "server/store/store.h"

namespace redraft::replica {

// Exactly which watched keys have changed, as far as this node has applied. The log's own table (store/watch_table.h)
// takes one key for another now and then; so EXEC asks it only about what is still on its way.
class Watches final : public store::Observer {
 public:
  // `present`: the key existed when it was looked at. False when the session watches it already.
  bool add(std::uint64_t session, std::uint32_t db, std::string_view key, bool present);
  void remove(std::uint64_t session, std::uint32_t db, std::string_view key);
  [[nodiscard]] bool changed(std::uint64_t session, std::uint32_t db, std::string_view key) const;
  // The state was replaced by a snapshot: nobody knows.
  void change_all() { all_changed_ = ++changes_; }
  // Whose keys they are: it tells of changes while there are any, and outlives this.
  void use(store::Store& store);

  void key_changed(std::uint32_t db, std::string_view name) override;
  // Flushed or swapped: only what was there, or is there now, has changed (redis/redis 7.2:src/multi.c,
  // touchAllWatchedKeysInDb).
  void database_changed(std::uint32_t db) override;
  void key_missed(std::uint32_t, std::string_view) override {}

 private:
  // Moments are counts of `changes_`, so that a change costs the same however many watch.
  struct Watcher {
    bool present = false;
    std::uint64_t since = 0;
  };
  struct Key {
    std::map<std::uint64_t, Watcher> watchers;  // sessions
    std::uint64_t changed = 0;
    std::uint64_t emptied = 0;  // its database, which changes it for those who saw it there
  };
  using Keys = std::map<std::string, Key, std::less<>>;

  std::map<std::uint32_t, Keys> databases_;
  std::uint64_t changes_ = 0;
  std::uint64_t all_changed_ = 0;
  const store::Store* store_ = nullptr;
};

}  // namespace redraft::replica
