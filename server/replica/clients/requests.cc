#include <algorithm>
#include <exception>
#include <utility>

#include "server/commands/functions.h"
#include "server/commands/hyperloglogs.h"
#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/streams.h"
#include "server/replica/clients/administration.h"
#include "server/replica/clients/clients.h"
#include "server/replica/local/local.h"
#include "server/replica/slice.h"

// Turns a client's input into pending requests: parses each request, looks up its command, checks it and dispatches it
// (architecture, section 1).

namespace redraft::replica {
namespace {

constexpr std::size_t kInputSpaceMin = std::size_t{8} << 10;
constexpr std::size_t kInputKept = std::size_t{64} << 10;
constexpr std::size_t kLargeInput = std::size_t{16} << 20;
constexpr std::size_t kAdminClients = 4;
// The most bytes of requests that one connection may have dispatched in one event loop iteration.
constexpr std::size_t kTakenPerTurn = std::size_t{256} << 10;
// A client's next request waits while it has more unsent reply bytes than this, regardless of the total over all
// clients. A single reply may be of any length.
constexpr std::size_t kUnsentMax = std::size_t{4} << 20;
// How far unsent replies may exceed client-output-buffer-limit. This is more than the kernel buffers, so that the host
// sees that the limit was passed.
constexpr std::size_t kPastLimitMax = std::size_t{16} << 20;
// A client's next write waits while it has this many unanswered requests, because growing their queue moves all of
// them.
constexpr std::size_t kPendingMax = 32768;
// Yield to Raft after a node-local command that took longer than this. Thousands of clients may send it at once.
constexpr std::uint64_t kQuickLocal_ns = 10'000;

// Detects cross-protocol scripting, as Redis does. A browser that was tricked into posting a form to this port sends
// lines that begin with these words, and the lines after them must not be run.
bool speaks_http(std::string_view first_word) {
  return commands::equals_ignoring_case(first_word, "post") || commands::equals_ignoring_case(first_word, "host:");
}

bool is_proxy_greeting(const commands::Command& command, Clients::Arguments arguments) {
  return command.id == commands::CommandId::kClientProxied && arguments.size() > 2 &&
         (commands::equals_ignoring_case(arguments[2], "local") ||
          commands::equals_ignoring_case(arguments[2], "remote"));
}

// Returns true if the pending requests may produce a large volume of replies, in which case the next write must wait.
// Once a write is applied, it and all reads before it are answered, whether or not the client is reading. A
// connection's first requests are assumed to have large replies; later, its most recent replies provide the estimate.
bool may_be_answered_much(const Session& session) {
  constexpr std::size_t kFew = 16;
  constexpr std::size_t kSmall = 64;  // bytes
  const std::size_t asked = session.pending.size();
  if (asked < kFew) return false;
  if (session.commands_processed < asked + kFew) return true;
  return session.newest_replies > kSmall && session.newest_replies * asked > kUnsentMax;
}

// An earlier attempt of a transaction or script may have written, although this one runs as a read.
bool may_have_written(const commands::Command& command) {
  return command.id == commands::CommandId::kExec ||
         (commands::is_script_call(command) && !command.is(commands::kReadonly));
}

}  // namespace

using commands::Command;
using commands::CommandId;

Session& Clients::connected(ClientAddress address) {
  ++statistics_.connections_received;
  Session& session = sessions_.open(std::move(address));
  session.connected_ms = session.active_ms = now_.monotonic_us / 1000;
  users_.log_out(session);
  session.parser.set_bulk_max(static_cast<std::int64_t>(settings_.values().proto_max_bulk_len));
  if (session.address().own_process) session.parser = resp::RequestParser::without_limits();
  return session;
}

// Returns the free end of the input buffer, so that a bulk string is read directly into place.
std::span<char> Clients::input_space(Session& session, std::size_t suggested) {
  const std::size_t missing = session.parser.needed();
  const std::size_t wanted = std::min(std::max(missing, kInputSpaceMin), suggested);
  if (session.input.space().size() < wanted) {
    // Grow in proportion to the data received, up to what the parser knows to be missing plus space for later
    // arguments. A client that announces 512 MiB and sends nothing then costs nothing, and only the first megabytes of
    // a large value are ever copied.
    const std::size_t used = session.input.size();
    const std::size_t step = used < kLargeInput ? std::min(missing, used * 3) : missing;
    session.input.reserve(std::max(wanted, missing > suggested ? step + kInputKept : used));
  }
  return session.input.space().first(wanted);
}

void Clients::input(Session& session, std::size_t size) {
  if (!session.input.received(size)) return give_up(session, "more input came than there was space for");
  if (leader_lost_us_) session.arrivals.received(session.bytes_in, session.input.size() - size, now_.monotonic_us);
  session.bytes_in += size;
  statistics_.bytes_in.total += size;
  session.active_ms = now_.monotonic_us / 1000;
  // Hundreds of megabytes may arrive in one event loop iteration, so yield to Raft as other long work does.
  if (session.input.size() > kInputKept) host_.pump();
  if (group_.applying() && !busy_) return;
  process(session);
}

// Admits a few local connections beyond maxclients, so that an operator can always connect.
bool Clients::admit_admin(const ClientAddress& address) const {
  return (address.loopback || address.unix_socket) && sessions_.count() < settings_.values().maxclients + kAdminClients;
}

// An exception while handling one client's requests, such as a length that cannot be allocated or a parser in a bad
// state, closes that client and does not end the process. An exception inside Raft or apply is fatal, because a
// half-finished step would leave the log or the data inconsistent.
void Clients::process(Session& session) {
  try {
    take_requests(session);
  } catch (const std::exception& error) {
    ensure(!group_.feeding() && (!group_.applying() || busy_), error.what());
    give_up(session, error.what());
  }
}

void Clients::take_requests(Session& session) {
  session.taken_all = false;
  const Slice slice(host_);
  std::size_t taken = 0;
  while (!session.held() && !session.closing) {
    if (waits_for_reader(session)) break;
    const auto outcome = session.parser.parse(session.input.unparsed());
    const std::size_t consumed = session.parser.consumed();
    if (consumed > session.input.size()) return give_up(session, "the parser's place lies outside of the input");
    if (outcome == resp::RequestParser::Outcome::kError) {
      answer(session, [&](resp::Writer& reply) { reply.error(session.parser.error()); });
      close_after_replies(session);
      break;
    }
    if (outcome == resp::RequestParser::Outcome::kRequest && !take_parsed(session)) break;
    session.input.consume(consumed);
    session.taken_all = outcome == resp::RequestParser::Outcome::kIncomplete;
    if (session.taken_all) break;
    taken += consumed;
    // Requests that were answered immediately ran in this loop and may have taken any amount of time. While a script is
    // busy there is no next event loop iteration to defer to.
    const auto has_spent_its_slice = [&] { return session.pending.empty() && !busy_ && slice.over(); };
    if (!session.input.empty() && (taken >= kTakenPerTurn || has_spent_its_slice())) {
      resumed_.push_back(session.id());
      break;
    }
  }
  if (session.host_looks) host_.output_ready(session);
  drop_consumed_input(session);
}

void Clients::drop_consumed_input(Session& session) {
  if (session.input.empty() && session.input.capacity() > kInputKept) session.input.reset();
}

// Returns false if the request has to wait. It is then parsed again when the hold is released.
bool Clients::take_parsed(Session& session) {
  session.silent = session.reply_mode != Session::ReplyMode::kOn;
  const bool skip_once = session.reply_mode == Session::ReplyMode::kSkip;
  ++session.command_number;
  if (!take(session, session.parser.arguments())) {
    --session.command_number;
    return false;
  }
  if (!session.once.empty()) spend_id(session);
  // CLIENT REPLY SKIP applies only to the next command, unless that command is CLIENT REPLY again.
  if (skip_once && session.silent) session.reply_mode = Session::ReplyMode::kOn;
  return true;
}

// A client that requests more than it reads has to wait, so that it cannot fill this node's memory with replies. A
// client that has sent at least as many bytes as its unsent replies does not wait, because libraries write a whole
// pipeline before they read. If the operator has set an output limit, the client is allowed to exceed it and is then
// closed.
bool Clients::waits_for_reader(Session& session) {
  const std::size_t unsent = session.unsent();
  if (unsent <= Session::kUnsentMin) {
    session.bytes_in_when_read = session.bytes_in;
    return false;
  }
  if (unsent <= session.bytes_in - session.bytes_in_when_read) return false;
  const Values& values = settings_.values();
  if (const std::uint64_t limit = std::max(values.output_normal.hard_bytes, values.output_normal.soft_bytes)) {
    if (unsent <= limit || unsent - limit <= kPastLimitMax) return false;
  } else if (unsent <= kUnsentMax && host_.unsent_to_clients() <= values.client_memory_max) {
    return false;
  }
  session.hold(Hold::kUnread);
  return true;
}

void Clients::output_taken(Session& session) {
  session.release(Hold::kUnread);
  drain(session);
  process(session);
}

void Clients::give_up(Session& session, std::string_view why) {
  host_.log(LogLevel::kWarning, "Closing client id=" + std::to_string(session.id()) +
                                    " addr=" + session.address().peer + ": " + std::string(why));
  close_after_replies(session);
}

void Clients::drop_http(Session& session) {
  constexpr std::uint64_t kLogInterval_us = 60'000'000;
  if (http_logged_us_ == 0 || now_.monotonic_us >= http_logged_us_ + kLogInterval_us) {
    http_logged_us_ = now_.monotonic_us;
    host_.log(
        LogLevel::kWarning,
        "Possible SECURITY ATTACK detected: somebody sends POST or Host: commands to this port, perhaps a browser "
        "by cross-protocol scripting. Connection from " +
            session.address().peer + " aborted.");
  }
  session.closing = true;
  close_now(session);
}

// Returns the error if this command may not run at all, inside or outside a transaction, and otherwise an empty string.
std::string Clients::objection(Session& session, const Command* command, Arguments arguments) {
  if (command == nullptr || command->is_container) return command_names_.unknown(arguments);
  if (command->level > commands::kFirstLevel && command->level > group_.feature_level()) {
    return command_names_.unknown(arguments);
  }
  if (!commands::arity_fits(*command, arguments.size())) {
    return "ERR wrong number of arguments for '" + std::string(command->name) + "' command";
  }
  // MULTI is accepted, so that the commands after it are refused as one transaction instead of partly running.
  const bool harmless =
      command->id == CommandId::kQuit || command->id == CommandId::kMulti || command->id == CommandId::kDiscard;
  if (!users_.known() && !session.address().own_process) return harmless ? std::string() : std::string(kLoadingError);
  if (!session.authenticated && !command->is(commands::kNoAuth)) return "NOAUTH Authentication required.";
  if (session.restricted || session.subscribed() || session.monitor) {
    if (std::string why = users_.objection(session, *command, arguments, now_); !why.empty()) return why;
  }
  if (command->is(commands::kProtected) && !debug_allowed(session)) {
    return std::string(command->name.starts_with("debug") ? "ERR DEBUG" : "ERR MODULE") +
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
  return busy_ ? std::string(busy_error(session, *command)) : std::string();
}

bool Clients::take(Session& session, Arguments arguments) {
  std::vector<std::string_view> renamed;
  const bool by_own_name = session.address().own_process;  // the source of REPLICAOF uses the real command names
  const Command* command = by_own_name ? commands::find_command(arguments) : command_names_.find(arguments, renamed);
  session.active_ms = now_.monotonic_us / 1000;
  if (command != nullptr) session.last_command = command->name;
  if (command == nullptr && speaks_http(arguments.front())) {
    drop_http(session);
    return true;
  }
  if (command != nullptr && is_proxy_greeting(*command, arguments)) {
    session.proxied = true;
    session.may_pass = false;
  }
  if (session.may_pass) {
    session.hold(Hold::kPassing);
    session.host_looks = true;
    return false;
  }
  if (command != nullptr && session.proxied &&
      (session.redirected || !group_.leading() || config_sync_.withholds_data()) && !session.is_proxied_replica()) {
    return take_elsewhere(session, *command, arguments);
  }
  if (const std::string why = objection(session, command, arguments); !why.empty()) {
    return why == kLoadingError ? take_early(session, *command, arguments) : refuse(session, command, why);
  }
  if (config_sync_.has_changes() && !by_own_name && wait_once(session)) return false;
  if (config_sync_.withholds_data() && command->where == commands::Where::kLeader && !by_own_name) {
    return take_elsewhere(session, *command, arguments);
  }
  if (pause_.mode != local::PauseMode::kNone && paused(session, *command)) {
    session.hold(Hold::kPaused);
    pause_.sessions.insert(session.id());
    return false;
  }
  if (session.proxied && proxied_.hold(session, *command, arguments)) return false;
  if (out_of_memory(session, *command)) {
    return refuse(session, command, "OOM command not allowed when used memory > 'maxmemory'.");
  }
  const bool writes =
      command->id == CommandId::kExec ? session.transaction.changes_data : command->is(commands::kWrite);
  if (writes && lacks_replicas(session)) return refuse(session, command, kNoReplicasError);
  // Libraries from the source of REPLICAOF have no time limit, as in Redis.
  if ((command->categories & commands::kScripting) != 0 && group_.leading() && !by_own_name &&
      !commands::libraries_load_in_time(*command, arguments, state_.scripts(), state_.breather())) {
    return refuse(session, command, commands::kLoadTimeout);
  }
  if (command->id == CommandId::kClientOnce) return take_once(session, *command, arguments);
  if (!session.once.empty()) {
    if (const std::string_view why = objection_to_id(session, *command); !why.empty()) {
      return refuse(session, command, why);
    }
  }
  if (transaction_control(command->id)) return take_transaction_control(session, *command, arguments);
  if (session.transaction.open && command->is(commands::kNoMulti)) {
    return refuse(session, command, "ERR Command not allowed inside a transaction");
  }
  if (session.transaction.open && command->id != CommandId::kReset && command->id != CommandId::kQuit) {
    return queue(session, *command, arguments);
  }
  if (command->where != commands::Where::kLeader) return take_local(session, *command, arguments);
  if (command->id == CommandId::kMigrate) return migrations_.take(session, *command, arguments);
  return take_data(session, *command, arguments);
}

// When nothing can be evicted, Redis refuses commands that need memory and all commands that would be queued.
bool Clients::out_of_memory(const Session& session, const Command& command) {
  if (!group_.limits_memory()) return false;
  bool needs_memory = command.is(commands::kDenyOom);
  if (session.transaction.open) {
    needs_memory = command.id == CommandId::kExec ? session.transaction.needs_memory
                                                  : !command.is(commands::kNoMulti) && !transaction_control(command.id);
    if (command.id == CommandId::kClientOnce) return false;
  }
  if (!needs_memory) return false;
  group_.make_room();
  return group_.lacks_memory();
}

// A refused command aborts the transaction that it would have been queued in.
bool Clients::refuse(Session& session, const Command* command, std::string_view why) {
  if (command != nullptr) ++statistics_.per_command[static_cast<std::size_t>(command->id)].rejected;
  if (command != nullptr && command->id == CommandId::kExec) return refuse_exec(session, *command, why);
  if (command != nullptr && command->id == CommandId::kClientOnce) set_id(session, kIdRefused);
  if (session.transaction.open) session.transaction.aborted = true;
  if (command == nullptr) {
    answer(session, [why](resp::Writer& reply) { reply.error(why); });
  } else if (session.transaction.open && id_has_run(session)) {
    answer(session, [](resp::Writer& reply) { reply.simple("QUEUED"); });  // EXEC repeats the first reply
  } else {
    answer_error(session, *command, why);
  }
  return true;
}

// An EXEC that may not run discards its transaction and replies with the reason.
bool Clients::refuse_exec(Session& session, const Command& command, std::string_view why) {
  forget_transaction(session);
  if (why.starts_with("ERR ")) why.remove_prefix(4);
  answer_error(session, command, "EXECABORT Transaction discarded because of: " + std::string(why));
  return true;
}

bool Clients::take_local(Session& session, const Command& command, Arguments arguments) {
  const bool follows = changes_other_users(session, command, arguments);
  if (!session.pending.empty() && !(follows && may_follow_change(session, arguments))) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (!command.name.starts_with("client|")) take_caching(session);
  session.waits_for_copies = command.id == CommandId::kWait || command.id == CommandId::kWaitaof;
  run_local(session, command, arguments, session.writer());
  output_.count(session,
                command);  // counted afterwards, so that INFO omits itself and RESETSTAT is the first of the new count
  if (!session.pending.empty() && !follows) session.hold(Hold::kOrder);
  if (session.hung_up && session.waits()) close_now(session);
  return true;
}

// CLIENT CACHING applies only to the next command or transaction.
bool Clients::take_caching(Session& session) {
  return session.tracking != nullptr && std::exchange(session.tracking->caching, false);
}

void Clients::run_local(Session& session, const Command& command, Arguments arguments, resp::Writer& reply) {
  const Pushes::Running running(pushes_);
  const std::size_t begin = session.output().size();
  const std::uint64_t begin_ns = host_.measure_ns();
  answer_local(session, command, arguments, reply, false);
  const std::uint64_t took_ns = output_.executed(session, command, arguments, begin_ns, session.output_from(begin));
  output_.count_errors(session, begin);
  if (session.silent) session.output().resize(begin);
  output_.report(session);
  if (took_ns > kQuickLocal_ns) host_.pump();
}

void Clients::answer_local(Session& session, const Command& command, Arguments arguments, resp::Writer& reply,
                           bool in_transaction) {
  const local::LocalHandler handler = local::find_local(command.id);
  ensure(handler != nullptr, "every command that runs locally has a handler");
  log_administration(host_, session, command, arguments);
  local::LocalContext context{actions_, session, arguments, reply, command, in_transaction};
  handler(context);
}

bool Clients::take_data(Session& session, const Command& command, Arguments arguments) {
  // Without cluster mode, a follower accepts SCRIPT LOAD as a Redis replica does, so that the script can run there.
  const bool loads_here = command.id == CommandId::kScriptLoad && !cluster_enabled() && !group_.leading();
  const auto answered_here = [&] {
    const bool may_only_read = loads_here || (commands::is_script_call(command) && !cluster_enabled());
    return group_.leader_known() && reads_here(session) && (command.is(commands::kReadonly) || may_only_read);
  };
  if (!group_.leading() && !answered_here()) return take_elsewhere(session, command, arguments);
  if (command.is(commands::kWrite) || (commands::changes_scripts(command) && !loads_here) ||
      changes_count(session, command, arguments)) {
    return propose(session, command.id, command, arguments);
  }
  if (commands::is_script_call(command) && !command.is(commands::kReadonly)) {
    return take_script(session, command, arguments);
  }
  // Requests after a read that may block stay unparsed until that read is answered.
  if (command.id == CommandId::kXread && commands::xread_blocks(arguments)) session.hold(Hold::kOrder);
  take_read(session, command, arguments);
  return true;
}

// Returns true if PFCOUNT must be logged because it will update the key's cached cardinality. A pending write on the
// same connection may be what makes the cache stale.
bool Clients::changes_count(const Session& session, const Command& command, Arguments arguments) const {
  if (command.id != CommandId::kPfcount || arguments.size() != 2 || !group_.leading()) return false;
  if (state_.store()->follows()) return false;
  return session.writes_pending > 0 || commands::count_is_stale(*state_.store(), session.db, arguments[1]);
}

void Clients::take_read(Session& session, const Command& command, Arguments arguments, bool tries) {
  output_.count(session, command);
  Pending pending{
      .kind = Pending::Kind::kRead, .silent = session.silent, .command = &command, .number = session.command_number};
  pending.tries = tries;
  if (tries) ++session.tries;
  pending.db = session.db;
  pending.caching = take_caching(session);
  CommandHeader header{.id = command.id, .db = session.db};
  std::vector<std::string_view> with_id;
  if (!session.once.empty() && (tries || (group_.leading() && may_have_written(command)))) {
    arguments = add_id(session, pending, header, arguments, with_id);
  }
  keep_arguments(session, pending, header, arguments);
  place_read(session, pending);
}

// A read between writes of its own connection needs no ReadIndex round: the entry proposed after it arrived is its
// barrier.
void Clients::place_read(Session& session, Pending pending) {
  if (session.writes_pending > 0 && session.last_write_batch == group_.open_batch()) {
    pending.batch = session.last_write_batch;
  } else if (settings_.values().read_mode == ReadMode::kStale) {
    pending.round = group_.reads().passed();
  } else {
    wait_for_round(session, pending);
  }
  session.pending.push_back(pending);
  if (settings_.values().read_mode == ReadMode::kStale) drain(session);
}

// The error is definite, because nothing was proposed. Reads continue, and writes resume as soon as there is free space
// (storage-faults row 7).
bool Clients::refuse_write(Session& session, const Command& command) {
  answer_error(session, command,
               group_.disk_full()
                   ? "MISCONF Errors writing to the log: No space left on device"
                   : "MISCONF No majority of the nodes has written anything to disk for some time: see their logs");
  return true;
}

bool Clients::propose(Session& session, CommandId id, const Command& command, Arguments arguments) {
  // Wait if an earlier script may still turn into a write, or the pending requests are too many or may have large
  // replies.
  if (session.tries != 0 || may_be_answered_much(session) || session.pending.size() >= kPendingMax) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (state_.disputed()) {
    answer_error(session, command, kDisputedError);
    return true;
  }
  CommandHeader header{.id = id, .connection = connection_of(session), .number = session.command_number};
  header.db = session.db;
  header.user = session.user_id;
  if (!group_.takes_writes()) return refuse_write(session, command);
  if (!group_.room_for(std::min(encoded_size(header, arguments), kPayloadMax))) return wait_for_room(session);
  commands::MemoryDemand demand;
  if (group_.limits_memory()) {
    demand = id == CommandId::kTransaction ? session.transaction.demand : commands::memory_demand(command, arguments);
    const Group::Admission admission = admit_write(session, command, arguments, demand);
    if (admission != Group::Admission::kPropose) return admission == Group::Admission::kRefuse;
    if (demand.open_ended != 0) group_.grant_memory(demand.bytes);
  }
  output_.count(session, command);
  Pending pending{
      .kind = Pending::Kind::kWrite, .silent = session.silent, .command = &command, .number = header.number};
  pending.db = session.db;
  pending.caching = take_caching(session);
  std::vector<std::string_view> with_id;
  if (!session.once.empty()) {
    arguments = add_id(session, pending, header, arguments, with_id);
    note_proposed(session.once);
  }
  pending.may_wait =
      command.is(commands::kBlocking) && (command.id != CommandId::kXreadgroup || commands::xread_blocks(arguments));
  if (pending.may_wait) {
    // Keep the arguments, so that the command can be logged again and block again if its entry's term ends.
    keep_arguments(session, pending, header, arguments);
    session.hold(Hold::kBlocked);
  }
  log_for(session, pending, header, arguments);
  if (demand.any()) reserve_memory(session, demand);
  return true;
}

void Clients::answer(Session& session, const std::function<void(resp::Writer&)>& write) {
  if (session.pending.empty()) {
    const ClientOutput::Reply written(output_, session, session.silent);
    write(session.writer());
    return;
  }
  Pending pending{.kind = Pending::Kind::kReply, .silent = session.silent, .number = session.command_number};
  pending.offset = session.arena.size();
  resp::Writer writer(session.arena, session.writer().protocol());
  write(writer);
  pending.size = session.arena.size() - pending.offset;
  session.pending.push_back(pending);
}

void Clients::closed(Session& session) {
  while (pubsub_.forget_some(session)) host_.pump();
  tracking_.disable(session);
  monitors_.remove(session);
  blocked_.remove(session);
  users_.forget(session);
  pause_.sessions.erase(session.id());
  read_waits_.remove(session.id());
  redis_replicas_.closed(session);
  if (!session.watched.empty()) unwatch(session);
  sessions_.close(session);
}

bool Clients::debug_allowed(const Session& session) const {
  const std::string& setting = settings_.values().enable_debug_command;
  return setting == "yes" || (setting == "local" && (session.address().loopback || session.address().unix_socket));
}

// The session's user was deleted, so a blocked command will never be served.
void Clients::close_deleted(Session& session) {
  close_after_replies(session);
  if (!session.pending.empty() && session.pending.front().blocked) close_now(session);
}

// The proxy port moves a client to the next leader when this node shuts down. kDismissed tells it that this node closed
// the client deliberately, so that it does not.
void Clients::close_now(Session& session) {
  if (session.proxied && !leaving_ && !session.is_proxied_replica()) session.writer().error(kDismissed);
  host_.close_client(session);
}

void Clients::close_after_replies(Session& session) {
  session.closing = true;
  if (session.pending.empty()) close_now(session);
}

}  // namespace redraft::replica
