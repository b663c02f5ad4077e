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
#include "server/replica/clients/proxied_clients.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/scripts.h"
#include "server/replica/clients/startup_wait.h"
#include "server/replica/clients/users.h"

namespace redraft::replica {

// The first stage of dispatch: finds a request's command, and checks whether this connection may run it on this node
// now.
class RequestChecks {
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

  // Returns nothing if the request may continue, and otherwise whether it is consumed (true) or held (false). If the
  // command, the connection or the node is unusual in any way, the request takes all checks, and otherwise none.
  [[nodiscard]] std::optional<bool> check(Session& session, const commands::Command* command, Arguments arguments) {
    if (command != nullptr && is_usual(*command, arguments) && is_usual(session) && node_is_usual())
      return std::nullopt;
    return check_unusual(session, command, arguments);
  }

 private:
  // Each condition in `check_unusual` must be covered by one of these three functions.
  [[nodiscard]] bool is_usual(const commands::Command& command, Arguments arguments) const {
    return command.where == commands::Where::kLeader && !command.is_container && !command.is(commands::kProtected) &&
           command.id != commands::CommandId::kClusterReplicated && commands::arity_fits(command, arguments.size()) &&
           (command.level == commands::kFirstLevel || command.level <= group_.feature_level());
  }
  [[nodiscard]] static bool is_usual(const Session& session) {
    return session.authenticated && !session.login.restricted && !session.subscribed() && !session.monitor &&
           !session.proxy.active && session.proxy.link == nullptr && !session.may_move_to_proxy;
  }
  [[nodiscard]] bool node_is_usual() const {
    return users_.known() && state_.store() != nullptr && !state_.store()->follows() && !scripts_.busy() &&
           !config_sync_.has_changes() && !config_sync_.withholds_data() && pause_.mode() == local::PauseMode::kNone &&
           identity_gate_.is_open();
  }

  [[nodiscard]] std::optional<bool> check_unusual(Session& session, const commands::Command* command,
                                                  Arguments arguments);
  [[nodiscard]] std::string error_for(Session& session, const commands::Command* command, Arguments arguments);
  [[nodiscard]] bool debug_allowed(const Session& session) const;
  void drop_http(Session& session);
  bool answer_while_loading(Session& session, const commands::Command& command, Arguments arguments);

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
  Refusals& refusals_;
  Scripts& scripts_;
  IdentityGate& identity_gate_;

  CommandNames command_names_ = CommandNames::of(settings_.values().renamed_commands).value();
  std::uint64_t http_logged_us_ = 0;
};

}  // namespace redraft::replica
