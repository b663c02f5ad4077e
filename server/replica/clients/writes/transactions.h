#pragma once

#include <span>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/local_commands.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/writes/memory_admission.h"
#include "server/replica/clients/writes/min_replicas.h"
#include "server/replica/clients/writes/watched_keys.h"
#include "server/replica/clients/writes/writes.h"

namespace redraft::replica {

// Implements MULTI, EXEC, DISCARD, WATCH and UNWATCH (redis-semantics, "Transactions"). A transaction is proposed as
// one entry, which holds the state of the watched keys followed by the queued commands in their usual encoding. The
// functions return false if the session is held and the request has to be dispatched again.
class Transactions : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  Transactions(const ClientServices& services, Redirects& redirects, MinReplicas& min_replicas,
               WatchedKeys& watched_keys, Refusals& refusals, MemoryAdmission& memory, Writes& writes, Reads& reads,
               LocalCommands& local_commands);

  // Handles a command for which `controls_transaction` is true.
  bool dispatch(Session& session, const commands::Command& command, Arguments arguments);
  // Adds a command to the session's open transaction.
  bool queue(Session& session, const commands::Command& command, Arguments arguments);

 private:
  bool dispatch_watch(Session& session, const commands::Command& command, Arguments arguments);
  bool dispatch_exec(Session& session, const commands::Command& command);

  Redirects& redirects_;
  MinReplicas& min_replicas_;
  WatchedKeys& watched_keys_;
  Refusals& refusals_;
  MemoryAdmission& memory_;
  Writes& writes_;
  Reads& reads_;
  LocalCommands& local_commands_;
};

}  // namespace redraft::replica
