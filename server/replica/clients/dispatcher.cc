#include "server/replica/clients/dispatcher.h"

#include <fmt/core.h>

#include <span>
#include <vector>

#include "server/commands/feature_level.h"
#include "server/commands/functions.h"
#include "server/commands/hyperloglogs.h"
#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/streams.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using store::IdempotencyTable;

namespace {

constexpr std::string_view kLoadingError = "LOADING Redis is loading the dataset in memory";

// The reply to INFO while the node is loading; client libraries poll INFO until `loading` is 0. It reveals no more to
// an unauthenticated client than the LOADING error would.
constexpr std::string_view kLoadingInfo = "# Persistence\r\nloading:1\r\n";

// A new group logs its empty slot table just before its first users. Until then its store would serve all slots.
bool starts_without_slots(const store::Store* store, const Settings& settings) {
  return store != nullptr && store->users().empty() && *settings.find("initial-slots") == "none";
}

bool is_above_level(const Command& command, const Group& group) {
  return command.level > commands::kFirstLevel && command.level > group.feature_level();
}

bool names_any_key(const Command& command, std::span<const std::string_view> arguments) {
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  return !positions.empty();
}

// Detects cross-protocol scripting, as Redis does. A browser that was tricked into posting a form to this port sends
// lines that begin with these words, and the lines after them must not be run.
bool speaks_http(std::string_view first_word) {
  return commands::equals_ignoring_case(first_word, "post") || commands::equals_ignoring_case(first_word, "host:");
}

bool is_proxy_handshake(Dispatcher::Arguments arguments) {
  return arguments.size() > 2 && (commands::equals_ignoring_case(arguments[2], "local") ||
                                  commands::equals_ignoring_case(arguments[2], "remote"));
}

bool asks_whether_loading(const commands::Command& command, Dispatcher::Arguments arguments) {
  if (command.id != CommandId::kInfo) return false;
  return arguments.size() == 1 || commands::equals_ignoring_case(arguments[1], "persistence");
}

// The stored reply of a retried transaction says that its SELECT has succeeded, so the connection must use that
// database.
void repeat_select(Session& session, const StateMachine& state) {
  IdempotencyTable::Answer answer;
  static_cast<void>(state.look_up_id(*IdempotencyTable::read(session.idempotency_key.id()), answer));
  if (answer.reply && answer.reply->starts_with('*') && !answer.reply->starts_with("*-1")) {
    session.db = *session.transaction.selected_db;
  }
}

// Returns the error if the command's function libraries must not be logged. The trial runs their code like a read.
std::string_view try_loading_libraries(Group& group, const Session& session, const Command& command,
                                       Dispatcher::Arguments arguments) {
  if (command.id != CommandId::kFunctionLoad && command.id != CommandId::kFunctionRestore) return {};
  const RunningRead trial(group.poison().reads(), command.id, session.db, arguments);
  if (trial.refused()) return PoisonReads::kError;
  StateMachine& state = group.state();
  const bool in_time =
      commands::libraries_load_in_time(command, arguments, state.scripts(), group.feature_level(), state.breather());
  return in_time ? std::string_view() : commands::kLoadTimeout;
}

bool is_id_of_proxy(const Session& session, std::span<const std::string_view> client_once) {
  return session.proxy.link != nullptr && !session.transaction.open && client_once.size() == 3 &&
         client_once[2].find(kProxyIdTag) != std::string_view::npos && IdempotencyTable::read(client_once[2]);
}

}  // namespace

Dispatcher::Dispatcher(const ClientServices& services, Users& users, ConfigSync& config_sync, ProxiedClients& proxied,
                       Closer& closer, StartupWait& startup_wait, ClientPause& pause, Redirects& redirects,
                       MinReplicas& min_replicas, Idempotency& idempotency, Refusals& refusals, MemoryAdmission& memory,
                       Writes& writes, Reads& reads, LocalCommands& local_commands, Transactions& transactions,
                       Scripts& scripts, KeyRouter& key_router, SearchDispatch& search_dispatch)
    : settings_(services.settings),
      host_(services.host),
      group_(services.group),
      state_(services.state),
      now_(services.now),
      output_(services.output),
      users_(users),
      config_sync_(config_sync),
      proxied_(proxied),
      closer_(closer),
      startup_wait_(startup_wait),
      pause_(pause),
      redirects_(redirects),
      min_replicas_(min_replicas),
      idempotency_(idempotency),
      refusals_(refusals),
      memory_(memory),
      writes_(writes),
      reads_(reads),
      local_commands_(local_commands),
      transactions_(transactions),
      scripts_(scripts),
      key_router_(key_router),
      search_dispatch_(search_dispatch) {}

bool Dispatcher::dispatch(Session& session, Arguments arguments) {
  session.silent = session.options.reply_mode != ReplyMode::kOn;
  const bool skip_once = session.options.reply_mode == ReplyMode::kSkip;
  ++session.command_number;
  if (!route(session, arguments)) {
    --session.command_number;
    return false;
  }
  if (!session.idempotency_key.empty() && !session.transaction.open)
    session.idempotency_key.expire(session.command_number);
  // CLIENT REPLY SKIP applies only to the next command, unless that command is CLIENT REPLY again.
  if (skip_once && session.silent) session.options.reply_mode = ReplyMode::kOn;
  return true;
}

bool Dispatcher::route(Session& session, Arguments arguments) {
  std::vector<std::string_view> renamed;
  const bool by_own_name = session.address().own_process;  // the source of REPLICAOF uses the real command names
  const Command* command = by_own_name ? commands::find_command(arguments) : command_names_.find(arguments, renamed);
  session.active_ms = now_.monotonic_us / 1000;
  if (command != nullptr) session.last_command = command->name;
  if (command == nullptr && speaks_http(arguments.front())) {
    drop_http(session);
    return true;
  }
  if (command != nullptr && command->id == CommandId::kClientProxied) {
    if (ProxiedClients::note_readers(session, arguments)) return true;
    if (is_proxy_handshake(arguments)) {
      session.proxy.active = true;
      session.may_move_to_proxy = false;
    }
  }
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
  // The client has not sent this request, so its permissions do not apply, and MONITOR and the statistics omit it.
  if (command != nullptr && command->id == CommandId::kClientOnce && is_id_of_proxy(session, arguments)) {
    session.idempotency_key.set(arguments[2], session.command_number);
    output_.answer(session, [](resp::Writer& reply) { reply.ok(); });
    return true;
  }
  if (const std::string why = check(session, command, arguments); !why.empty()) {
    return why == kLoadingError ? dispatch_while_loading(session, *command, arguments)
                                : refusals_.refuse(session, command, why);
  }
  if (is_above_level(*command, group_)) return redirects_.redirect_or_hold(session, *command, arguments);
  if (config_sync_.has_changes() && !by_own_name && startup_wait_.hold(session)) return false;
  if (config_sync_.withholds_data() && command->where == commands::Where::kLeader && !by_own_name) {
    return redirects_.redirect_or_hold(session, *command, arguments);
  }
  if (pause_.hold(session, *command)) return false;
  if (session.proxy.active && proxied_.hold(session, *command, arguments)) return false;
  // The SELECT of a transaction that has already run is queued, so that its EXEC can repeat it.
  const bool repeats_select = command->id == CommandId::kSelect && idempotency_.has_run(session);
  if (!repeats_select && memory_.out_of_memory(session, *command) && !key_router_.only_waits(session)) {
    return refusals_.refuse(session, command, "OOM command not allowed when used memory > 'maxmemory'.");
  }
  const bool writes =
      command->id == CommandId::kExec ? session.transaction.changes_data : command->is(commands::kWrite);
  if (writes && min_replicas_.refuses(session) && !key_router_.only_waits(session)) {
    return refusals_.refuse(session, command, MinReplicas::kError);
  }
  // Loading a function library has a time limit. As in Redis, libraries from the source of REPLICAOF are exempt.
  if ((command->categories & commands::kScripting) != 0 && group_.leading() && !by_own_name) {
    const std::string_view why = try_loading_libraries(group_, session, *command, arguments);
    if (!why.empty()) return refusals_.refuse(session, command, why);
  }
  if (command->id == CommandId::kClientOnce) return dispatch_client_once(session, *command, arguments);
  if (!session.idempotency_key.empty()) {
    if (const std::string_view why = idempotency_.check(session, *command); !why.empty()) {
      return refusals_.refuse(session, command, why);
    }
    if (const std::optional<bool> consumed = key_router_.keep_resent_order(session, *command)) return *consumed;
    if (command->id == CommandId::kExec && session.transaction.selected_db && idempotency_.has_run(session)) {
      if (!session.pending.empty()) {  // an earlier transaction sets the database when it is applied
        session.hold(Hold::kOrder);
        return false;
      }
      repeat_select(session, state_);
    }
  }
  if (state_.store() != nullptr && state_.store()->shards().active()) {
    if (const std::optional<bool> consumed = key_router_.route(session, *command, arguments)) return *consumed;
  } else if (starts_without_slots(state_.store(), settings_) && names_any_key(*command, arguments)) {
    return refusals_.refuse(session, command, "CLUSTERDOWN Hash slot not served");
  }
  if (controls_transaction(command->id)) return transactions_.dispatch(session, *command, arguments);
  if (session.transaction.open && command->is(commands::kNoMulti)) {
    return refusals_.refuse(session, command, "ERR Command not allowed inside a transaction");
  }
  if (session.transaction.open && command->id != CommandId::kReset && command->id != CommandId::kQuit) {
    if (commands::scans_index(command->id) && search_dispatch_.hold_queued(session, arguments)) return false;
    return transactions_.queue(session, *command, arguments);
  }
  if (command->where != commands::Where::kLeader) return local_commands_.dispatch(session, *command, arguments);
  if (command->id == CommandId::kMigrate) return dispatch_migrate(session, *command, arguments);
  if ((command->categories & commands::kSearchCategory) != 0) {
    return search_dispatch_.dispatch(session, *command, arguments);
  }
  return dispatch_data(session, *command, arguments);
}

// Returns the error if this command may not run at all, inside or outside a transaction, and otherwise an empty string.
std::string Dispatcher::check(Session& session, const Command* command, Arguments arguments) {
  if (command == nullptr || command->is_container) return command_names_.unknown(arguments);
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

bool Dispatcher::debug_allowed(const Session& session) const {
  const std::string& setting = settings_.values().enable_debug_command;
  return setting == "yes" || (setting == "local" && (session.address().loopback || session.address().unix_socket));
}

void Dispatcher::drop_http(Session& session) {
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
bool Dispatcher::dispatch_while_loading(Session& session, const commands::Command& command, Arguments arguments) {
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

bool Dispatcher::dispatch_client_once(Session& session, const Command& command, Arguments arguments) {
  if (!IdempotencyTable::read(arguments[2])) {
    return refusals_.refuse(session, &command,
                            "ERR Invalid CLIENT ONCE id: expected <unix time in milliseconds>-<unique suffix>");
  }
  const std::string id(arguments[2]);
  if (session.transaction.open) {
    if (!transactions_.queue(session, command, arguments)) return false;
    if (session.transaction.aborted && !group_.leading()) return true;
  } else {
    // A follower redirects CLIENT ONCE. A cluster client follows this redirect together with the redirect of the
    // command that the id is for.
    if (!group_.leading()) {
      const bool consumed = redirects_.redirect_or_hold(session, command, arguments);
      if (consumed) session.idempotency_key.refuse(session.command_number);
      session.idempotency_key.set_redirected(consumed);
      return consumed;
    }
    output_.count(session, command);
    output_.executed(session, command, arguments, host_.measure_ns(), {});
    output_.answer(session, [](resp::Writer& reply) { reply.ok(); });
  }
  session.idempotency_key.set(id, session.command_number);
  return true;
}

bool Dispatcher::dispatch_data(Session& session, const Command& command, Arguments arguments) {
  // Without cluster mode, a follower accepts SCRIPT LOAD as a Redis replica does, so that the script can run there.
  const bool loads_here = command.id == CommandId::kScriptLoad && !redirects_.cluster_enabled() && !group_.leading();
  const auto answered_here = [&] {
    const bool may_only_read = loads_here || (commands::is_script_call(command) && !redirects_.cluster_enabled());
    return group_.leader_known() && redirects_.reads_here(session) &&
           (command.is(commands::kReadonly) || may_only_read);
  };
  if (!group_.leading() && !answered_here()) return redirects_.redirect_or_hold(session, command, arguments);
  if (command.is(commands::kWrite) || (commands::changes_scripts(command) && !loads_here) ||
      changes_count(session, command, arguments)) {
    return writes_.propose(session, command.id, command, arguments);
  }
  if (commands::is_script_call(command) && !command.is(commands::kReadonly)) {
    return scripts_.dispatch(session, command, arguments);
  }
  // Requests after a read that may block stay unparsed until that read is answered.
  if (command.id == CommandId::kXread && commands::xread_blocks(arguments)) session.hold(Hold::kOrder);
  reads_.add(session, command, arguments);
  return true;
}

// Returns true if PFCOUNT must be logged because it will update the key's cached cardinality. A pending write on the
// same connection may be what makes the cache stale.
bool Dispatcher::changes_count(const Session& session, const Command& command, Arguments arguments) const {
  if (command.id != CommandId::kPfcount || arguments.size() != 2 || !group_.leading()) return false;
  if (state_.store()->follows()) return false;
  return session.writes.pending > 0 || commands::count_is_stale(*state_.store(), session.db, arguments[1]);
}

// Like WATCH, MIGRATE is the only pending request of its connection. Later requests stay unparsed until it is answered.
bool Dispatcher::dispatch_migrate(Session& session, const Command& command, Arguments arguments) {
  if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (!group_.leading()) return redirects_.redirect_or_hold(session, command, arguments);
  if (!group_.takes_writes()) return refusals_.refuse_write(session, command);
  reads_.add(session, command, arguments);
  session.hold(Hold::kOrder);
  return true;
}

}  // namespace redraft::replica
