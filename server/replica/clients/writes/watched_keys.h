#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxied_clients.h"

namespace redraft::replica {

// Manages the keys that sessions have under WATCH, and tracks exactly which have changed, up to this node's applied
// index. The replicated table (store/watch_table.h) occasionally confuses two keys, so EXEC consults it only for
// entries that are still in flight.
class WatchedKeys final : private store::Observer {
 public:
  using Arguments = std::span<const std::string_view>;

  WatchedKeys(const ClientServices& services, ProxiedClients& proxied);

  // Runs WATCH and writes its reply. The command's read barrier must have passed.
  void watch(Session& session, Arguments arguments);
  void unwatch(Session& session);
  // Discards the session's transaction and unwatches its keys, as EXEC, DISCARD and RESET do.
  void end_transaction(Session& session);
  // Encodes the session's watched keys for EXEC's log entry. Each key comes with a log index, and EXEC fails if the key
  // has changed after that index.
  [[nodiscard]] std::string encode(const Session& session);
  // Called when a snapshot has replaced the state. All watched keys then count as changed.
  void state_replaced();
  // Returns watched keys in the form of `encode` that count as changed in every state.
  [[nodiscard]] static std::string encode_changed();

 private:
  // The fields `since`, `changed` and `emptied` hold values of the counter `changes_`, which acts as a logical clock. A
  // change then updates one number, however many sessions watch the key.
  struct Watcher {
    bool present = false;  // the key existed at the time of the WATCH
    std::uint64_t since = 0;
  };
  struct Key {
    std::map<SessionId, Watcher> watchers;
    std::uint64_t changed = 0;
    // When the key's database was last flushed or swapped. That is a change only for watchers of an existing key.
    std::uint64_t emptied = 0;
  };

  [[nodiscard]] Key* find(std::uint32_t db, std::string_view name);
  [[nodiscard]] bool has_changed(const Session& session, const Watched& watched);
  void observe_store();

  // store::Observer
  void key_changed(std::uint32_t db, std::string_view name) override;
  void database_changed(std::uint32_t db) override;
  void key_missed(std::uint32_t, std::string_view) override {}

  Group& group_;
  StateMachine& state_;
  ProxiedClients& proxied_;

  std::map<std::uint32_t, std::map<std::string, Key, std::less<>>> databases_;
  std::uint64_t changes_ = 0;
  std::uint64_t all_changed_ = 0;
};

}  // namespace redraft::replica
