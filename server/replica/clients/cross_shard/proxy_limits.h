#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/cross_shard/other_shards.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/writes/idempotency.h"

namespace redraft::replica {

// Keeps this shard from answering a proxied client as if it were the whole cluster. The class refuses the scripts and
// node-local commands that would see only this shard. It also finds the keys that a script deletes on other shards, and
// completes the count of a PUBLISH in a transaction or script.
class ProxyLimits : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  ProxyLimits(const ClientServices& services, ReadyQueue& ready, Idempotency& idempotency, Refusals& refusals)
      : ClientComponent(services), ready_(ready), idempotency_(idempotency), refusals_(refusals) {}

  void reach_other_shards(OtherShards& shards) { other_shards_ = &shards; }

  [[nodiscard]] static bool concerns(const commands::Command& command) {
    return command.where != commands::Where::kLeader || (command.categories & commands::kScripting) != 0;
  }
  // Returns nothing if the request may be dispatched, true if it was refused, and false if the session is held.
  [[nodiscard]] std::optional<bool> check(Session& session, const commands::Command& command, Arguments arguments);

 private:
  [[nodiscard]] std::optional<bool> check_script(Session& session, const commands::Command& command,
                                                 Arguments arguments);
  [[nodiscard]] std::string_view local_error(const Session& session, const commands::Command& command,
                                             Arguments arguments) const;
  [[nodiscard]] bool hold_for_receivers(Session& session, std::string_view channel, bool sharded);
  [[nodiscard]] bool hold_for_subscribers(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool is_home() const;

  ReadyQueue& ready_;
  Idempotency& idempotency_;
  Refusals& refusals_;
  OtherShards* other_shards_ = nullptr;  // set before the node starts
};

}  // namespace redraft::replica
