#pragma once

#include <span>
#include <string_view>

#include "server/replica/clients/backpressure.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxy/proxy_sessions.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/clients/writes/memory_admission.h"
#include "server/replica/clients/writes/min_replicas.h"
#include "server/replica/clients/writes/proposer.h"
#include "server/replica/state/once.h"

namespace redraft::replica {

// Decides whether a client's write may enter the log now, and proposes it.
class Writes : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  Writes(const ClientServices& services, Backpressure& backpressure, Redirects& redirects, MinReplicas& min_replicas,
         Idempotency& idempotency, Refusals& refusals, Proposer& proposer, MemoryAdmission& memory,
         ProxySessions& proxy_sessions);

  // Proposes or refuses the write and returns true, or holds the session and returns false. `id` is the command that is
  // logged, which differs from `command` for EXEC and for some EVALSHA.
  // For a cross-shard command, `commit` has the arguments of the kShardCommit that is logged in its place.
  bool propose(Session& session, commands::CommandId id, const commands::Command& command, Arguments arguments,
               Arguments commit = {}) {
    if (session.proxy.link != nullptr) session.proxy.link->last_write = session.command_number;
    return log(session, id, command, arguments, commit, /*is_measured=*/false);
  }
  [[nodiscard]] bool logs_read(const Session& session, const commands::Command& command, Arguments arguments) const {
    return proxy_sessions_.logs_read(session, command, arguments);
  }
  // Like `propose`, for a request for which `logs_read` is true.
  bool propose_read(Session& session, commands::CommandId id, const commands::Command& command, Arguments arguments) {
    return log(session, id, command, arguments, {}, /*is_measured=*/true);
  }
  // Turns the read at the front of the session into a write, because its script wants to write. Returns true if the
  // request was answered with an error instead.
  bool promote_script(Session& session, Pending& head, Arguments arguments, const Once& once);
  // Returns the error if this leader refuses its part of a cross-shard write now, and otherwise an empty string.
  [[nodiscard]] std::string_view error_for_parts() const;
  [[nodiscard]] MemoryAdmission& memory() { return memory_; }

 private:
  bool log(Session& session, commands::CommandId id, const commands::Command& command, Arguments arguments,
           Arguments commit, bool is_measured);
  std::optional<bool> check_memory(Session& session, const commands::Command& command, Arguments arguments,
                                   std::size_t size, bool is_commit, commands::MemoryDemand& demand);

  Backpressure& backpressure_;
  Redirects& redirects_;
  MinReplicas& min_replicas_;
  Idempotency& idempotency_;
  Refusals& refusals_;
  Proposer& proposer_;
  MemoryAdmission& memory_;
  ProxySessions& proxy_sessions_;
};

}  // namespace redraft::replica
