#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_pause.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/command_names.h"
#include "server/replica/clients/config_sync.h"
#include "server/replica/clients/cross_shard/key_router.h"
#include "server/replica/clients/local_commands.h"
#include "server/replica/clients/proxied_clients.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/scripts.h"
#include "server/replica/clients/search/search_dispatch.h"
#include "server/replica/clients/startup_wait.h"
#include "server/replica/clients/users.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/clients/writes/memory_admission.h"
#include "server/replica/clients/writes/min_replicas.h"
#include "server/replica/clients/writes/transactions.h"
#include "server/replica/clients/writes/writes.h"

namespace redraft::replica {

// Looks up the command of a parsed request, checks whether it may run now, and passes it to the class that handles its
// kind (architecture, "The life of a SET").
class Dispatcher {
 public:
  using Arguments = std::span<const std::string_view>;

  Dispatcher(const ClientServices& services, Users& users, ConfigSync& config_sync, ProxiedClients& proxied,
             Closer& closer, StartupWait& startup_wait, ClientPause& pause, Redirects& redirects,
             MinReplicas& min_replicas, Idempotency& idempotency, Refusals& refusals, MemoryAdmission& memory,
             Writes& writes, Reads& reads, LocalCommands& local_commands, Transactions& transactions, Scripts& scripts,
             KeyRouter& key_router, SearchDispatch& search_dispatch);

  // Returns true if the request is consumed: answered, queued or pending. Returns false if the session is held; the
  // request is then parsed and dispatched again when the hold is released.
  [[nodiscard]] bool dispatch(Session& session, Arguments arguments);

 private:
  bool route(Session& session, Arguments arguments);
  [[nodiscard]] std::string check(Session& session, const commands::Command* command, Arguments arguments);
  [[nodiscard]] bool debug_allowed(const Session& session) const;
  void drop_http(Session& session);
  bool dispatch_while_loading(Session& session, const commands::Command& command, Arguments arguments);
  bool dispatch_client_once(Session& session, const commands::Command& command, Arguments arguments);
  bool dispatch_data(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool changes_count(const Session& session, const commands::Command& command, Arguments arguments) const;
  bool dispatch_migrate(Session& session, const commands::Command& command, Arguments arguments);

  const Settings& settings_;
  Host& host_;
  Group& group_;
  StateMachine& state_;
  const Time& now_;
  ClientOutput& output_;
  Users& users_;
  ConfigSync& config_sync_;
  ProxiedClients& proxied_;
  Closer& closer_;
  StartupWait& startup_wait_;
  ClientPause& pause_;
  Redirects& redirects_;
  MinReplicas& min_replicas_;
  Idempotency& idempotency_;
  Refusals& refusals_;
  MemoryAdmission& memory_;
  Writes& writes_;
  Reads& reads_;
  LocalCommands& local_commands_;
  Transactions& transactions_;
  Scripts& scripts_;
  KeyRouter& key_router_;
  SearchDispatch& search_dispatch_;

  CommandNames command_names_ = CommandNames::of(settings_.values().renamed_commands).value();
  std::uint64_t http_logged_us_ = 0;
};

}  // namespace redraft::replica
