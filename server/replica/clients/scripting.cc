#include "server/commands/scripts.h"

#include "base/out_of_memory.h"
#include "server/replica/clients/clients.h"

// Which way a script goes (redis-semantics, "Scripts"). One that says or is known to write is an entry. Any other is
// tried as a read, behind its barrier and without an entry; when it comes to a write nothing has happened yet, so it
// goes into the log instead, at its connection's place: until that is decided no later write of the connection is
// proposed.

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using commands::ScriptPath;

bool Clients::take_script(Session& session, const Command& command, Arguments arguments) {
  ScriptPath path = commands::script_path(command, arguments, *state_.store(), state_.scripts());
  if (path == ScriptPath::kLog && (group_.lacks_memory() || lacks_replicas(session))) path = ScriptPath::kTry;
  if (path == ScriptPath::kLog && !group_.leading()) return take_elsewhere(session, command, arguments);
  if (path == ScriptPath::kLog || (path == ScriptPath::kTry && !Pipeline::fits(encoded_size({}, arguments)))) {
    if (lacks_replicas(session)) return refuse(session, &command, kNoReplicasError);
    std::vector<std::string_view> replaced;
    CommandId id = command.id;
    const Arguments logged = for_log(command, arguments, id, replaced);
    return propose(session, id, command, logged);
  }
  // A script that turns out to write is proposed without another check, so it waits for its turn here.
  if (path == ScriptPath::kTry && group_.limits_memory()) {
    const Group::Admission admission =
        admit_write(session, command, arguments, commands::memory_demand(command, arguments));
    if (admission != Group::Admission::kPropose) return admission == Group::Admission::kRefuse;
  }
  take_read(session, command, arguments, path == ScriptPath::kTry);
  return true;
}

// EVALSHA of a script that only this node knows becomes its EVAL.
Clients::Arguments Clients::for_log(const Command& command, Arguments arguments, CommandId& id,
                                    std::vector<std::string_view>& replaced) {
  const std::string_view body = commands::body_for_log(command, arguments, *state_.store(), state_.scripts());
  if (body.empty()) return arguments;
  replaced.assign(arguments.begin(), arguments.end());
  replaced[0] = "eval";
  replaced[1] = body;
  id = CommandId::kEval;
  return replaced;
}

// The script at the session's front was read-only so far and wants to write. True when it was answered after all.
bool Clients::move_to_log(Session& session, Pending& head, Arguments arguments, const Once& once) {
  if (!head.tries) {
    // A function that said it never writes was replaced meanwhile. Later writes of the connection may be proposed
    // already, so its place in the log is taken.
    session.writer().error("TRYAGAIN The function was replaced by one that may write");
    return true;
  }
  if (!group_.leading()) {
    redirect(session, head, arguments, session.writer());
    return true;
  }
  if (group_.disk_full()) {
    session.writer().error("MISCONF Errors writing to the log: No space left on device");
    return true;
  }
  if (lacks_replicas(session)) {
    session.writer().error(kNoReplicasError);
    return true;
  }
  if (state_.disputed()) {
    session.writer().error(std::string(kDisputedError));
    return true;
  }
  if (once.id == kIdRefused) {
    session.writer().error(kUnderNoId);
    return true;
  }
  std::vector<std::string_view> replaced;
  CommandId id = head.command->id;
  Arguments logged = for_log(*head.command, arguments, id, replaced);
  if (id == CommandId::kExec) id = CommandId::kTransaction;
  CommandHeader header{.id = id, .connection = connection_of(session), .number = head.number};
  header.db = head.db;
  header.user = session.user_id;
  std::vector<std::string_view> with_id;
  if (!once.id.empty()) {
    with_id.assign(logged.begin(), logged.end());
    replica::add_id(once, header, with_id);
    logged = with_id;
  }
  if (!Pipeline::fits(encoded_size(header, logged))) {
    session.writer().error("ERR script too large to be logged by its digest: send EVAL");
    return true;
  }
  note_proposed(once.id);
  head.kind = Pending::Kind::kWrite;
  head.tries = false;
  --session.tries;
  head.round = 0;
  group_.grant_memory(0);
  head.batch = log(header, logged, &session);
  if (group_.limits_memory()) group_.reserve_memory(head.batch, {.open_ended_bytes = head.size, .open_ended = 1});
  ++session.writes_pending;
  return false;
}

// Past busy-reply-threshold the other clients are served, so far as that goes: nearly all they get is BUSY. A client
// that waits for something keeps waiting, so no reply overtakes another
// (docs/internals/decisions/0008-busy-scripts.md).
void Clients::script_runs(commands::ScriptHost::Running& running) {
  const std::uint64_t now_ms = now_.monotonic_us / 1000;
  if (running.since_ms == 0) running.since_ms = now_ms;
  const std::uint64_t threshold_ms = state_.store()->setting_number("busy-reply-threshold", 5000);
  if (threshold_ms == 0 || now_ms - running.since_ms < threshold_ms) return;
  if (!running.slow) {
    running.slow = true;
    host_.log(LogLevel::kWarning, "Slow script detected: still in execution after " +
                                      std::to_string(now_ms - running.since_ms) +
                                      " milliseconds. You can try killing the script using the " +
                                      (running.function ? "FUNCTION" : "SCRIPT") +
                                      " KILL command. Script name is: " + std::string(running.name) + ".");
  }
  tell_script_log();
  const OnOutOfMemory other_clients(OnOutOfMemory::kThrow);
  busy_ = true;
  host_.serve_busy_clients();
  busy_ = false;
}

void Clients::script_begins(const commands::Context& context) {
  if (!monitors_.any() || state_.replaying()) return;
  const std::string who = Monitors::name_of(sessions_.find(running_.session), context.origin.node);
  monitors_.script_begins(now_, who, context.db, context.arguments);
}

void Clients::script_calls(std::uint32_t db, const Command& command, Arguments arguments) {
  monitors_.script_calls(now_, db, command, arguments);
  running_.called_began_ns = running_.session == 0 ? 0 : host_.measure_ns();
}

void Clients::script_called(const Command& command, Arguments arguments, std::string_view reply) {
  Session* const session = tracking_.any() ? sessions_.find(running_.session) : nullptr;
  if (session != nullptr && session->tracking != nullptr) {
    events_.remember_read(*session, command, arguments, running_.caching);
  }
  if (running_.called_began_ns != 0)
    output_.executed_inside(running_.session, command, arguments, running_.called_began_ns, reply);
}

void Clients::script_ended(bool again) {
  monitors_.script_ended(again);
  again ? script_log_.clear() : tell_script_log();
}

// Every node runs a script of the log; only the one whose client sent it has the line in its own log, and only once: a
// read that comes to a write says it all again.
void Clients::script_logs(int level, std::string_view line) {
  constexpr std::size_t kLineMax = 1024;  // as in Redis
  constexpr std::size_t kLinesMax = 1000;
  if (running_.session == 0) return;
  script_log_.emplace_back(static_cast<LogLevel>(level), line.substr(0, kLineMax));
  const commands::ScriptHost::Running* const running = state_.scripts().running();
  if (running == nullptr || running->applying || running->slow || script_log_.size() == kLinesMax) tell_script_log();
}

void Clients::tell_script_log() {
  for (const auto& [level, line] : script_log_) host_.log(level, line);
  script_log_.clear();
}

// What is allowed beside a script touches neither the data nor what the script's command has begun. WATCH would, and a
// follower's read that waits for no barrier; what another node has to answer is redirected as ever.
std::string_view Clients::busy_error(const Session& session, const Command& command) const {
  if (command.is(commands::kAllowBusy) && command.id != CommandId::kWatch) return {};
  const bool reads = reads_here(session) && command.is(commands::kReadonly);
  if (command.where == commands::Where::kLeader && !group_.leading() && !reads) return {};
  return state_.scripts().running()->busy_error();
}

}  // namespace redraft::replica
