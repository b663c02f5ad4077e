#include "server/replica/clients/request_checks.h"

#include <fmt/core.h>

#include "server/commands/feature_level.h"
#include "server/commands/letter_case.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

constexpr std::string_view kLoadingError = "LOADING Redis is loading the dataset in memory";

// The reply to INFO while the node is loading; client libraries poll INFO until `loading` is 0. It reveals no more to
// an unauthenticated client than the LOADING error would.
constexpr std::string_view kLoadingInfo = "# Persistence\r\nloading:1\r\n";

bool is_above_level(const Command& command, const Group& group) {
  return command.level > commands::kFloorLevel && command.level > group.feature_level();
}

// Detects cross-protocol scripting, as Redis does. A browser that was tricked into posting a form to this port sends
// lines that begin with these words, and the lines after them must not be run.
bool speaks_http(std::string_view first_word) {
  return commands::equals_ignoring_case(first_word, "post") || commands::equals_ignoring_case(first_word, "host:");
}

bool asks_whether_loading(const commands::Command& command, RequestChecks::Arguments arguments) {
  if (command.id != CommandId::kInfo) return false;
  return arguments.size() == 1 || commands::equals_ignoring_case(arguments[1], "persistence");
}

}  // namespace

RequestChecks::RequestChecks(const ClientServices& services, Users& users, ConfigSync& config_sync,
                             ProxiedClients& proxied, Closer& closer, StartupWait& startup_wait, ClientPause& pause,
                             Redirects& redirects, Refusals& refusals, Scripts& scripts, IdentityGate& identity_gate)
    : ClientComponent(services),
      users_(users),
      config_sync_(config_sync),
      proxied_(proxied),
      closer_(closer),
      startup_wait_(startup_wait),
      pause_(pause),
      redirects_(redirects),
      refusals_(refusals),
      scripts_(scripts),
      identity_gate_(identity_gate) {}

bool RequestChecks::admits_run(const Session& session) const {
  if (!session.authenticated || session.subscribed() || session.monitor || session.may_move_to_proxy) return false;
  if (session.proxy.is_relayed) return false;
  if (session.proxy.active && (session.proxy.redirected || !group_.leading() || proxied_.may_hold())) return false;
  return users_.known() && state_.store() != nullptr && !state_.store()->follows() && !scripts_.busy() &&
         !config_sync_.has_changes() && !config_sync_.withholds_data() && pause_.mode() == local::PauseMode::kNone &&
         identity_gate_.is_open();
}

std::optional<bool> RequestChecks::check(Session& session, const Command* command, Arguments arguments) {
  if (command == nullptr && speaks_http(arguments.front())) {
    drop_http(session);
    return true;
  }
  if (command != nullptr && command->id == CommandId::kClientProxied) {
    if (proxied_.confirm_mark(session, arguments)) return true;
    if (session.proxy.watches && scripts_.busy() && protocol::parse<protocol::Ping>(arguments)) {
      output_.answer(session, [](resp::Writer& reply) { reply.error("BUSY A script is running"); });
      return true;
    }
    if (proxied_.proofs().screen(session, arguments)) return true;
  }
  // A connection that begins with this command stays at its node, because a proxy port needs a leader.
  if (command != nullptr && command->id == CommandId::kClusterBootstrap) session.may_move_to_proxy = false;
  if (session.may_move_to_proxy) {
    session.hold(Hold::kMovingToProxy);
    session.notify_host_after_input = true;
    return false;
  }
  if (command != nullptr && session.proxy.active &&
      (session.proxy.redirected || !group_.leading() || config_sync_.withholds_data()) &&
      !session.is_proxied_replica()) {
    return redirects_.redirect_or_hold(session, *command, arguments);
  }
  if (const std::string why = error_for(session, command, arguments); !why.empty()) {
    return why == kLoadingError ? answer_while_loading(session, *command, arguments)
                                : refusals_.refuse(session, command, why);
  }
  if (!identity_gate_.is_open()) {
    if (const std::optional<bool> consumed = identity_gate_.admit(session, *command, arguments)) return consumed;
  }
  const bool own = session.address().own_process;
  if (is_above_level(*command, group_)) return redirects_.redirect_or_hold(session, *command, arguments);
  if (config_sync_.has_changes() && !own && startup_wait_.hold(session)) return false;
  if (config_sync_.withholds_data() && command->where == commands::Where::kLeader && !own) {
    return redirects_.redirect_or_hold(session, *command, arguments);
  }
  if (command->container != CommandId::kNone && redirects_.awaits_slot_map(session, *command)) return false;
  if (pause_.hold(session, *command)) {
    if (session.held(Hold::kClientPause)) proxied_.report_paused(session);
    return false;
  }
  if (session.proxy.active && proxied_.hold(session, *command, arguments)) return false;
  return std::nullopt;
}

// Returns the error if this command may not run at all, inside or outside a transaction, and otherwise an empty string.
std::string RequestChecks::error_for(Session& session, const Command* command, Arguments arguments) {
  if (command == nullptr || command->is_container) return command_names_.unknown(arguments);
  if (session.proxy.is_relayed && command->id != CommandId::kClientProxied) {
    return "NOAUTH A relayed connection accepts only the handshake of a proxy";
  }
  if (is_above_level(*command, group_)) {
    // A node that has just started may learn a higher level from its log. Until then the leader decides.
    const bool may_rise = command->where == commands::Where::kLeader && state_.replaying();
    if (!may_rise) return command_names_.unknown(arguments);
    if (group_.leading()) return std::string(kLoadingError);
  }
  if (!commands::arity_fits(*command, arguments.size())) {
    return "ERR wrong number of arguments for '" + std::string(command->name) + "' command";
  }
  // MULTI is accepted, so that the commands after it are refused as one transaction instead of partly running.
  const bool harmless =
      command->id == CommandId::kQuit || command->id == CommandId::kMulti || command->id == CommandId::kDiscard;
  if (!users_.known() && !session.address().own_process) return harmless ? std::string() : std::string(kLoadingError);
  if (!session.authenticated && !command->is(commands::kNoAuth)) return "NOAUTH Authentication required.";
  if (session.login.restricted || session.subscribed() || session.monitor) {
    const commands::AclDatabases databases = state_.acl_databases(session.transaction.selected_db.value_or(session.db));
    if (std::string why = users_.check(session, *command, arguments, databases, now_); !why.empty()) return why;
  }
  if (command->is(commands::kProtected) && !debug_allowed(session)) {
    return std::string(command->id == commands::CommandId::kDebug ? "ERR DEBUG" : "ERR MODULE") +
           " command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a local "
           "connection, otherwise you need to set this option in the configuration file, and then restart the server.";
  }
  if (state_.store() == nullptr && !command->is(commands::kLoading)) {
    return std::string(kLoadingError);
  }
  const bool own = session.address().own_process;
  if (command->id == CommandId::kClusterReplicated && !own) return command_names_.unknown(arguments);
  if (command->is(commands::kWrite) && group_.leading() && !own && state_.store()->follows()) {
    return std::string(kReadOnlyError);
  }
  return scripts_.busy() ? std::string(scripts_.busy_error(session, *command)) : std::string();
}

bool RequestChecks::debug_allowed(const Session& session) const {
  const std::string& setting = settings_.values().enable_debug_command;
  return setting == "yes" || (setting == "local" && session.is_local());
}

void RequestChecks::drop_http(Session& session) {
  constexpr std::uint64_t kLogInterval_us = 60'000'000;
  if (http_logged_us_ == 0 || now_.monotonic_us >= http_logged_us_ + kLogInterval_us) {
    http_logged_us_ = now_.monotonic_us;
    host_.log(LogLevel::kWarning,
              fmt::format("Possible SECURITY ATTACK detected: a client sent POST or Host: to this port, which suggests "
                          "cross-protocol scripting from a browser. Connection from {} aborted.",
                          session.address().peer));
  }
  session.closing = true;
  closer_.close_now(session);
}

// Handles a command that arrives before this node knows its users.
bool RequestChecks::answer_while_loading(Session& session, const commands::Command& command, Arguments arguments) {
  if (!command.is(commands::kLoading) || session.transaction.open) {
    return refusals_.refuse(session, &command, kLoadingError);
  }
  if (startup_wait_.hold(session)) return false;
  if (asks_whether_loading(command, arguments)) {
    output_.answer(session, [](resp::Writer& reply) { reply.verbatim("txt", kLoadingInfo); });
    return true;
  }
  refusals_.refuse(session, &command, kLoadingError);
  // Close the connection, because some libraries ignore the error and would continue in database 0.
  if (command.id == commands::CommandId::kSelect) closer_.close_after_replies(session);
  return true;
}

}  // namespace redraft::replica
