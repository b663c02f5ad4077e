#pragma once

#include <cstdint>
#include <optional>

#include "server/replica/clients/blocking/blocked_clients.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"

namespace redraft::replica {

// Closes the clients of a node that shuts down, so that each request either gets its reply or never runs
// (docs/internals/decisions/0035-orderly-stop.md). Proxied clients are not closed, because their proxies move them.
class Dismissal : private ClientComponent {
 public:
  Dismissal(const ClientServices& services, Closer& closer, BlockedClients& blocked)
      : ClientComponent(services), closer_(closer), blocked_(blocked) {}

  // From now on a client is dismissed when it is idle, and at `cutoff_us` at the latest.
  void begin(std::uint64_t cutoff_us) { cutoff_us_ = cutoff_us; }
  void connected(Session& session);
  // Call it in each event loop iteration after `begin`. Returns true while a client has yet to get a reply.
  [[nodiscard]] bool advance();

 private:
  [[nodiscard]] bool advance(Session& session, bool withdraws);
  [[nodiscard]] bool awaits_reply(const Session& session);

  Closer& closer_;
  BlockedClients& blocked_;
  std::optional<std::uint64_t> cutoff_us_;
  std::uint64_t next_withdrawal_us_ = 0;
};

}  // namespace redraft::replica
