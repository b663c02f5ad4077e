#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_pause.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/command_names.h"
#include "server/replica/clients/config_sync.h"
#include "server/replica/clients/identity_gate.h"
#include "server/replica/clients/proxy/proxied_clients.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/scripts.h"
#include "server/replica/clients/startup_wait.h"
#include "server/replica/clients/users.h"

namespace redraft::replica {

// The first stage of dispatch: finds a request's command, and checks whether this connection may run it on this node
// now.
class RequestChecks : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  RequestChecks(const ClientServices& services, Users& users, ConfigSync& config_sync, ProxiedClients& proxied,
                Closer& closer, StartupWait& startup_wait, ClientPause& pause, Redirects& redirects, Refusals& refusals,
                Scripts& scripts, IdentityGate& identity_gate);

  // Returns null for an unknown command. `renamed` is storage for arguments that rename-command has changed.
  [[nodiscard]] const commands::Command* find(const Session& session, Arguments& arguments,
                                              std::vector<std::string_view>& renamed) const {
    // The source of REPLICAOF uses the real command names.
    return session.address().own_process ? commands::find_command(arguments) : command_names_.find(arguments, renamed);
  }

  // Returns nothing if the request may continue, and otherwise whether it is consumed (true) or held (false).
  [[nodiscard]] std::optional<bool> check(Session& session, const commands::Command* command, Arguments arguments);

  // These two functions take the place of `check` for a run of simple commands. Each of its conditions must be covered
  // by one of them.
  [[nodiscard]] bool admits_run(const Session& session) const;
  [[nodiscard]] bool passes_in_run(const Session& session, const commands::Command& command,
                                   Arguments arguments) const {
    return commands::arity_fits(command, arguments.size()) &&
           (command.level <= commands::kFloorLevel || command.level <= group_.feature_level()) &&
           (!session.login.restricted || users_.allows(session, command, arguments, state_.acl_databases(session.db)));
  }

 private:
  [[nodiscard]] std::string error_for(Session& session, const commands::Command* command, Arguments arguments);
  [[nodiscard]] bool debug_allowed(const Session& session) const;
  void drop_http(Session& session);
  bool answer_while_loading(Session& session, const commands::Command& command, Arguments arguments);

  Users& users_;
  ConfigSync& config_sync_;
  ProxiedClients& proxied_;
  Closer& closer_;
  StartupWait& startup_wait_;
  ClientPause& pause_;
  Redirects& redirects_;
  Refusals& refusals_;
  Scripts& scripts_;
  IdentityGate& identity_gate_;

  CommandNames command_names_ = CommandNames::of(settings_.values().renamed_commands).value();
  std::uint64_t http_logged_us_ = 0;
};

}  // namespace redraft::replica
