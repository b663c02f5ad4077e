#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/cross_shard/key_router.h"
#include "server/replica/clients/cross_shard/proxy_limits.h"
#include "server/replica/clients/local_commands.h"
#include "server/replica/clients/proxy/proxy_sessions.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/request_checks.h"
#include "server/replica/clients/scripts.h"
#include "server/replica/clients/search/search_dispatch.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/clients/writes/memory_admission.h"
#include "server/replica/clients/writes/min_replicas.h"
#include "server/replica/clients/writes/transactions.h"
#include "server/replica/clients/writes/writes.h"

namespace redraft::replica {

// Passes a parsed request through the stages that are listed in `pass_stages`, and then to the class that handles its
// kind (architecture, "The life of a SET").
class Dispatcher : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;
  struct Handlers {
    Writes& writes;
    Reads& reads;
    LocalCommands& local;
    Transactions& transactions;
    Scripts& scripts;
    SearchDispatch& searches;
  };

  // Consecutive simple commands of one connection share the checks of the connection and of the node (architecture,
  // "Runs"). The caller starts with an empty run whenever other code may have run since its last call of `dispatch`.
  struct Run {
    bool begun = false;
    bool writes = false;         // this node accepts the connection's writes, and not only its reads
    bool limits_memory = false;  // each write is checked against maxmemory
    bool sharded = false;        // the slot of each key is checked
  };

  Dispatcher(const ClientServices& services, RequestChecks& checks, Redirects& redirects, MinReplicas& min_replicas,
             Idempotency& idempotency, Refusals& refusals, MemoryAdmission& memory, ProxyLimits& proxy_limits,
             KeyRouter& key_router, ProxySessions& proxy_sessions, const Handlers& handlers);

  // Returns true if the request is consumed: answered, queued or pending. Returns false if the session is held; the
  // request is then parsed and dispatched again when the hold is released.
  [[nodiscard]] bool dispatch(Session& session, Arguments arguments, Run& run);
  // Takes the place of `dispatch` for a request whose arguments were discarded.
  void refuse_unparsed(Session& session, std::string_view why);

 private:
  // Empty if a stage lets the request continue, and otherwise the result of `dispatch`.
  using Outcome = std::optional<bool>;

  bool route(Session& session, Arguments arguments, Run& run);
  [[nodiscard]] Run begin_run(Session& session);
  [[nodiscard]] bool joins(Run& run, Session& session, const commands::Command& command, Arguments arguments);
  bool pass_stages(Session& session, const commands::Command* command, Arguments arguments);
  Outcome check_limits(Session& session, const commands::Command& command, Arguments arguments);
  Outcome check_id(Session& session, const commands::Command& command, Arguments arguments);
  Outcome route_by_keys(Session& session, const commands::Command& command, Arguments arguments);
  bool pass_to_handler(Session& session, const commands::Command& command, Arguments arguments);
  Outcome dispatch_publish(Session& session, const commands::Command& command, Arguments arguments);
  bool dispatch_client_once(Session& session, const commands::Command& command, Arguments arguments);
  bool dispatch_data(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool changes_count(const Session& session, const commands::Command& command, Arguments arguments) const;
  bool dispatch_migrate(Session& session, const commands::Command& command, Arguments arguments);

  RequestChecks& checks_;
  Redirects& redirects_;
  MinReplicas& min_replicas_;
  Idempotency& idempotency_;
  Refusals& refusals_;
  MemoryAdmission& memory_;
  ProxyLimits& proxy_limits_;
  KeyRouter& key_router_;
  ProxySessions& proxy_sessions_;
  const Handlers handlers_;
};

}  // namespace redraft::replica
