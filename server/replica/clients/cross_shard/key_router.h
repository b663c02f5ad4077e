#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/cross_shard/cross_shard_commands.h"
#include "server/replica/clients/cross_shard/shard_gate.h"
#include "server/replica/clients/redirects.h"

namespace redraft::replica {

// Decides where a request runs in a sharded cluster. Its first key chooses the shard, and the other shards redirect it.
// It runs as a cross-shard command if further keys lie elsewhere, and otherwise passes the gate and runs as usual.
class KeyRouter : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  KeyRouter(const ClientServices& services, Redirects& redirects, WatchedKeys& watched_keys, Idempotency& idempotency,
            Refusals& refusals, ShardGate& gate, CrossShardCommands& cross_shard);

  // Returns nothing if the request is to be dispatched as in a cluster of one shard. Otherwise returns whether it is
  // consumed.
  [[nodiscard]] std::optional<bool> route(Session& session, const commands::Command& command, Arguments arguments);
  // Returns true if the request is for another shard, whose limits apply to it instead of this one's.
  [[nodiscard]] bool runs_elsewhere(const Session& session, const commands::Command& command, Arguments arguments);
  // Returns true if the request that is being dispatched only continues to wait for keys of several shards.
  [[nodiscard]] bool only_waits(const Session& session) const { return cross_shard_.waits().is_idle(session); }

  // Returns true if `route` would let each simple command of the session pass whose keys this shard serves.
  [[nodiscard]] bool admits_run(Session& session);

 private:
  [[nodiscard]] std::string_view outsider_error(const Session& session, const commands::Command& command,
                                                Arguments arguments) const;
  void collect_keys(const Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] std::optional<bool> route_data(Session& session, const commands::Command& command, Arguments arguments);
  bool continue_cross_shard(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] std::optional<bool> pass_gate(Session& session, const commands::Command& command);
  bool answer_locked(Session& session, const commands::Command& command);
  bool refuse_after_misrouted(Session& session, const commands::Command& command);
  bool redirect(Session& session, const commands::Command& command, std::uint32_t slot);

  Redirects& redirects_;
  WatchedKeys& watched_keys_;
  Idempotency& idempotency_;
  Refusals& refusals_;
  ShardGate& gate_;
  CrossShardCommands& cross_shard_;
  RequestKeys keys_;
};

}  // namespace redraft::replica
