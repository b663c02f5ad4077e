#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxy/proxied_clients.h"

namespace redraft::replica {

// Manages the keys that sessions have under WATCH, and observes which of them change up to this node's applied index.
// EXEC needs the replicated history of changes, which is limited, only for the entries that are still in flight
// (docs/internals/decisions/0034-exact-watch.md).
class WatchedKeys final : private ClientComponent, private store::Observer {
 public:
  using Arguments = std::span<const std::string_view>;

  WatchedKeys(const ClientServices& services, ProxiedClients& proxied);

  // Runs WATCH and writes its reply. The command's read barrier must have passed.
  void watch(Session& session, Arguments arguments);
  // Watches the keys that an earlier leader has described to the session's proxy. That leader has found its own keys
  // unchanged up to the log index `verified`. Returns false if the description is malformed or forged.
  [[nodiscard]] bool restore(Session& session, std::string_view description, std::uint64_t verified);
  void unwatch(Session& session);
  // Discards the session's transaction and unwatches its keys, as EXEC, DISCARD and RESET do.
  void end_transaction(Session& session);
  // Returns whether one of the session's watched keys on this shard has changed so far, apart from their expiry.
  [[nodiscard]] store::Change change_of(const Session& session);
  // Encodes the session's watched keys for EXEC's log entry. Each key comes with a log index, and EXEC fails if the key
  // has changed after that index.
  [[nodiscard]] std::string encode(const Session& session);
  // Returns watched keys in the form of `encode` that have this result in every state, which must not be kNo.
  [[nodiscard]] static std::string encode_result(store::Change change);
  // Called when a snapshot has replaced the state.
  void state_replaced();
  // Call it in each event loop iteration.
  void turn();

 private:
  // A change updates one log index, however many sessions watch the key.
  struct Key {
    std::set<SessionId> watchers;
    std::uint64_t changed = 0;
    // When the key's database was last flushed or swapped. That is a change only for watchers of an existing key.
    std::uint64_t emptied = 0;
  };

  void describe(const Session& session, const Watched& key, store::Encoder& description) const;
  [[nodiscard]] std::optional<std::vector<Watched>> read_description(const Session& session,
                                                                     std::string_view text) const;
  [[nodiscard]] Key* find(std::uint32_t db, std::string_view name);
  void check_unobserved(Session& session);
  void observe_store();

  // store::Observer
  void key_changed(std::uint32_t db, std::string_view name) override;
  void database_changed(std::uint32_t db) override;
  void key_missed(std::uint32_t, std::string_view) override {}

  ProxiedClients& proxied_;

  std::map<std::uint32_t, std::map<std::string, Key, std::less<>>> databases_;
  std::set<SessionId> watchers_;
  std::uint64_t verified_changes_ = 0;  // Store::change_count when the proxies were last told of unchanged keys
};

}  // namespace redraft::replica
