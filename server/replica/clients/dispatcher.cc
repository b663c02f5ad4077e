#include "server/replica/clients/dispatcher.h"

#include <span>
#include <vector>

#include "server/commands/functions.h"
#include "server/commands/hyperloglogs.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/scripts.h"
#include "server/commands/streams.h"
#include "server/replica/state/shards/request_keys.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using store::IdempotencyTable;

namespace {

bool names_any_key(const Command& command, std::span<const std::string_view> arguments) {
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  return !positions.empty();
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

}  // namespace

Dispatcher::Dispatcher(const ClientServices& services, RequestChecks& checks, Redirects& redirects,
                       MinReplicas& min_replicas, Idempotency& idempotency, Refusals& refusals, MemoryAdmission& memory,
                       ProxyLimits& proxy_limits, KeyRouter& key_router, ProxySessions& proxy_sessions,
                       const Handlers& handlers)
    : ClientComponent(services),
      checks_(checks),
      redirects_(redirects),
      min_replicas_(min_replicas),
      idempotency_(idempotency),
      refusals_(refusals),
      memory_(memory),
      proxy_limits_(proxy_limits),
      key_router_(key_router),
      proxy_sessions_(proxy_sessions),
      handlers_(handlers) {}

// Returns true if no stage would refuse or hold the request.
[[gnu::always_inline]] inline bool Dispatcher::joins(Run& run, Session& session, const Command& command,
                                                     Arguments arguments) {
  if (!commands::is_simple(command)) return false;
  if (!run.begun) run = begin_run(session);
  if (!run.begun || !checks_.passes_in_run(session, command, arguments)) return false;
  if (run.sharded && !serves_keys(*state_.store(), command, arguments)) return false;
  if (!command.is(commands::kWrite)) return true;
  return run.writes && !(run.limits_memory && memory_.out_of_memory(session, command));
}

[[gnu::always_inline]] inline bool Dispatcher::route(Session& session, Arguments arguments, Run& run) {
  std::vector<std::string_view> renamed;
  const Command* command = checks_.find(session, arguments, renamed);
  if (!run.begun) session.active_ms = now_.monotonic_us / 1000;
  if (command != nullptr) session.last_command = command->name;
  if (command == nullptr || !joins(run, session, *command, arguments)) {
    run = {};
    return pass_stages(session, command, arguments);
  }
  if (command->is(commands::kWrite)) return handlers_.writes.propose(session, command->id, *command, arguments);
  if (proxy_sessions_.logs_read(session, *command, arguments)) {
    return handlers_.writes.propose_read(session, command->id, *command, arguments);
  }
  handlers_.reads.add_simple(session, *command, arguments);
  return true;
}

bool Dispatcher::dispatch(Session& session, Arguments arguments, Run& run) {
  if (session.proxy.link != nullptr) {
    if (ProxySessions::is_own(session, arguments)) return proxy_sessions_.serve(session, arguments);
    if (session.proxy.link->awaits_retry) {
      ++session.command_number;
      return true;
    }
  }
  session.silent = session.options.reply_mode != ReplyMode::kOn;
  const bool skip_once = session.options.reply_mode == ReplyMode::kSkip;
  ++session.command_number;
  if (!route(session, arguments, run)) {
    --session.command_number;
    return false;
  }
  if (!session.idempotency_key.empty() && !session.transaction.open)
    session.idempotency_key.expire(session.command_number);
  // CLIENT REPLY SKIP applies only to the next command, unless that command is CLIENT REPLY again.
  if (skip_once && session.silent) session.options.reply_mode = ReplyMode::kOn;
  return true;
}

void Dispatcher::refuse_unparsed(Session& session, std::string_view why) {
  ++session.command_number;
  if (session.proxy.link != nullptr && session.proxy.link->awaits_retry) return;
  session.silent = session.options.reply_mode != ReplyMode::kOn;
  refusals_.refuse(session, nullptr, why);
  if (!session.transaction.open) session.idempotency_key.expire(session.command_number);
  if (session.options.reply_mode == ReplyMode::kSkip) session.options.reply_mode = ReplyMode::kOn;
}

// Asks each stage whether it would let every simple command of this connection pass. The result has not begun if one
// would not.
Dispatcher::Run Dispatcher::begin_run(Session& session) {
  if (!checks_.admits_run(session) || session.transaction.open || !session.idempotency_key.empty()) return {};
  const bool leads = group_.leading();
  if (!leads && !(group_.leader_known() && redirects_.reads_here(session))) return {};
  const bool sharded = state_.store()->shards().active();
  if (sharded ? !key_router_.admits_run(session) : redirects_.starts_without_slots()) return {};
  return {.begun = true,
          .writes = leads && !min_replicas_.refuses(session) && !handlers_.searches.indexes_are_full(),
          .limits_memory = group_.limits_memory(),
          .sharded = sharded};
}

bool Dispatcher::pass_stages(Session& session, const Command* command, Arguments arguments) {
  if (const Outcome consumed = checks_.check(session, command, arguments)) return *consumed;
  if (const Outcome consumed = check_limits(session, *command, arguments)) return *consumed;
  if (const Outcome consumed = check_id(session, *command, arguments)) return *consumed;
  if (const Outcome consumed = route_by_keys(session, *command, arguments)) return *consumed;
  return pass_to_handler(session, *command, arguments);
}

// Applies maxmemory, search-memory-max, min-replicas-to-write and the time limit for loading a function library.
inline Dispatcher::Outcome Dispatcher::check_limits(Session& session, const Command& command, Arguments arguments) {
  const auto is_exempt = [&] {
    return key_router_.only_waits(session) || key_router_.runs_elsewhere(session, command, arguments);
  };
  if (session.writes.pending != 0 && group_.limits_memory() && group_.exceeds_data_limit() &&
      (command.is(commands::kDenyOom) || commands::is_open_ended(command))) {
    session.hold(Hold::kOrder);  // the earlier writes may free memory
    return false;
  }
  // The SELECT of a transaction that has already run is queued, so that its EXEC can repeat it.
  const bool repeats_select = command.id == CommandId::kSelect && idempotency_.has_run(session);
  if (!repeats_select && memory_.out_of_memory(session, command) && !is_exempt()) {
    return refusals_.refuse(session, &command,
                            group_.exceeds_data_limit() ? commands::kOverDataMax
                                                        : "OOM command not allowed when used memory > 'maxmemory'.");
  }
  if (handlers_.searches.exceeds_index_memory(session, command, arguments) && !is_exempt()) {
    return refusals_.refuse(session, &command, IndexMemory::kError);
  }
  const bool writes = command.id == CommandId::kExec ? session.transaction.changes_data : command.is(commands::kWrite);
  if (writes && min_replicas_.refuses(session) && !is_exempt()) {
    return refusals_.refuse(session, &command, MinReplicas::kError);
  }
  // As in Redis, libraries from the source of REPLICAOF are exempt.
  if ((command.categories & commands::kScripting) != 0 && group_.leading() && !session.address().own_process) {
    const std::string_view why = try_loading_libraries(group_, session, command, arguments);
    if (!why.empty()) return refusals_.refuse(session, &command, why);
  }
  return std::nullopt;
}

// Handles CLIENT ONCE, and the request that its id covers.
inline Dispatcher::Outcome Dispatcher::check_id(Session& session, const Command& command, Arguments arguments) {
  if (command.id == CommandId::kClientOnce) return dispatch_client_once(session, command, arguments);
  if (session.idempotency_key.empty()) return std::nullopt;
  if (const std::string_view why = idempotency_.check(session, command); !why.empty()) {
    return refusals_.refuse(session, &command, why);
  }
  if (command.id == CommandId::kExec && session.transaction.selected_db && idempotency_.has_run(session)) {
    if (!session.pending.empty()) {  // an earlier transaction sets the database when it is applied
      session.hold(Hold::kOrder);
      return false;
    }
    repeat_select(session, state_);
  }
  return std::nullopt;
}

inline Dispatcher::Outcome Dispatcher::route_by_keys(Session& session, const Command& command, Arguments arguments) {
  if (state_.store() != nullptr && state_.store()->shards().active()) {
    if (session.proxy.active && ProxyLimits::concerns(command)) {
      if (const Outcome consumed = proxy_limits_.check(session, command, arguments)) return consumed;
    }
    return key_router_.route(session, command, arguments);
  }
  if (state_.store() != nullptr && redirects_.starts_without_slots() && names_any_key(command, arguments)) {
    return refusals_.refuse(session, &command, "CLUSTERDOWN Hash slot not served");
  }
  return std::nullopt;
}

inline bool Dispatcher::pass_to_handler(Session& session, const Command& command, Arguments arguments) {
  if (controls_transaction(command.id)) return handlers_.transactions.dispatch(session, command, arguments);
  if (session.transaction.open && command.is(commands::kNoMulti)) {
    return refusals_.refuse(session, &command, "ERR Command not allowed inside a transaction");
  }
  if (command.where == commands::Where::kForward && session.proxy.link != nullptr) {
    if (const Outcome consumed = dispatch_publish(session, command, arguments)) return *consumed;
  }
  if (session.transaction.open && command.id != CommandId::kReset && command.id != CommandId::kQuit) {
    if (commands::scans_index(command.id) && handlers_.searches.hold_queued(session, arguments)) return false;
    return handlers_.transactions.queue(session, command, arguments);
  }
  if (command.where != commands::Where::kLeader) {
    // The reply to a subscriber's PING has another form.
    const bool is_logged = !session.subscribed() && proxy_sessions_.logs_read(session, command, arguments);
    return is_logged ? handlers_.writes.propose_read(session, command.id, command, arguments)
                     : handlers_.local.dispatch(session, command, arguments);
  }
  if (command.id == CommandId::kMigrate) return dispatch_migrate(session, command, arguments);
  if ((command.categories & commands::kSearchCategory) != 0) {
    return handlers_.searches.dispatch(session, command, arguments);
  }
  return dispatch_data(session, command, arguments);
}

// Returns nothing if a proxied client's message is queued or relayed like that of any other client.
Dispatcher::Outcome Dispatcher::dispatch_publish(Session& session, const Command& command, Arguments arguments) {
  using enum ProxySessions::Publish;
  const ProxySessions::Publish way = proxy_sessions_.admit_publish(session);
  if (way == kHeld || way == kDeferred) return way == kDeferred;
  if (way == kRelayed || session.transaction.open) return std::nullopt;
  return handlers_.writes.propose(session, command.id, command, arguments);
}

bool Dispatcher::dispatch_client_once(Session& session, const Command& command, Arguments arguments) {
  if (!IdempotencyTable::read(arguments[2])) {
    return refusals_.refuse(session, &command,
                            "ERR Invalid CLIENT ONCE id: expected <unix time in milliseconds>-<unique suffix>");
  }
  const std::string id(arguments[2]);
  if (session.transaction.open) {
    if (!handlers_.transactions.queue(session, command, arguments)) return false;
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
    return handlers_.writes.propose(session, command.id, command, arguments);
  }
  if (commands::is_script_call(command)) return handlers_.scripts.dispatch(session, command, arguments);
  // Requests after a read that may block stay unparsed until that read is answered.
  if (command.id == CommandId::kXread && commands::xread_blocks(arguments)) {
    session.hold(Hold::kOrder);
  } else if (proxy_sessions_.logs_read(session, command, arguments)) {
    return handlers_.writes.propose_read(session, command.id, command, arguments);
  }
  handlers_.reads.add(session, command, arguments);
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
  handlers_.reads.add(session, command, arguments);
  session.hold(Hold::kOrder);
  return true;
}

}  // namespace redraft::replica
