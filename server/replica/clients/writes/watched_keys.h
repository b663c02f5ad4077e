#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxied_clients.h"
#include "server/replica/clients/writes/watches.h"

namespace redraft::replica {

// Manages the keys that sessions have under WATCH, and keeps each `Session::watched` consistent with the node's index
// of watched keys.
class WatchedKeys {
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

 private:
  Group& group_;
  StateMachine& state_;
  ProxiedClients& proxied_;

  Watches watches_;
};

}  // namespace redraft::replica
