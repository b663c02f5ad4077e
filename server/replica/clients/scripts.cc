#include "server/replica/clients/scripts.h"

#include <fmt/core.h>

#include <cstddef>

#include "base/out_of_memory.h"
#include "server/commands/scripts.h"
#include "server/replica/clients/writes/request_encoding.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using commands::ScriptPath;

Scripts::Scripts(const ClientServices& services, RunningCommand& running, Tracking& tracking, Monitors& monitors,
                 Events& events, Redirects& redirects, MinReplicas& min_replicas, Refusals& refusals,
                 MemoryAdmission& memory, Writes& writes, Reads& reads)
    : ClientComponent(services),
      running_(running),
      tracking_(tracking),
      monitors_(monitors),
      events_(events),
      redirects_(redirects),
      min_replicas_(min_replicas),
      refusals_(refusals),
      memory_(memory),
      writes_(writes),
      reads_(reads) {}

bool Scripts::dispatch(Session& session, const Command& command, Arguments arguments) {
  if (command.is(commands::kReadonly)) return dispatch_read(session, command, arguments, /*tries=*/false);
  if (min_replicas_.refuses(session) &&
      commands::script_declares_writes(command, arguments, *state_.store(), state_.scripts())) {
    return refusals_.refuse(session, &command, MinReplicas::kError);
  }
  ScriptPath path = commands::script_path(command, arguments, *state_.store(), state_.scripts());
  if (path == ScriptPath::kLog && (group_.lacks_memory() || min_replicas_.refuses(session))) path = ScriptPath::kTry;
  if (path == ScriptPath::kLog && !group_.leading()) return redirects_.redirect_or_hold(session, command, arguments);
  if (path == ScriptPath::kLog || (path == ScriptPath::kTry && !Pipeline::fits(encoded_size({}, arguments)))) {
    if (min_replicas_.refuses(session)) return refusals_.refuse(session, &command, MinReplicas::kError);
    std::vector<std::string_view> replaced;
    CommandId id = command.id;
    const Arguments logged = script_for_log(state_, command, arguments, id, replaced);
    return writes_.propose(session, id, command, logged);
  }
  // Check maxmemory now, because a script that is tried as a read and turns out to write is proposed without another
  // check.
  if (path == ScriptPath::kTry && group_.limits_memory() && !writes_.logs_read(session, command, arguments)) {
    const Group::Admission admission =
        memory_.admit(session, command, arguments, commands::memory_demand(command, arguments));
    if (admission != Group::Admission::kPropose) return admission == Group::Admission::kRefuse;
  }
  return dispatch_read(session, command, arguments, path == ScriptPath::kTry);
}

// A proxied connection outlives its leader, and libraries go on to use EVALSHA on it. A new script therefore reaches
// the cache of every node before the client gets a reply, even if the script does not write.
bool Scripts::dispatch_read(Session& session, const Command& command, Arguments arguments, bool tries) {
  const std::optional<std::string_view> body = script_to_replicate(group_, session, command, arguments);
  if (writes_.logs_read(session, command, arguments)) {
    if (body) replicate_script(group_, *body);
    return writes_.propose_read(session, command.id, command, arguments);
  }
  if (body && !session.pending.empty()) {  // only the oldest request can wait for a log entry
    session.hold(Hold::kOrder);
    return false;
  }
  if (body) replicate_script(group_, *body);
  reads_.add(session, command, arguments, tries, /*awaits_entry=*/body.has_value());
  return true;
}

// While a script is busy, another command may run only if it touches neither the data nor the state of the script's own
// command. WATCH and reads on a follower therefore get -BUSY. A command that only the leader can answer is redirected
// as usual.
std::string_view Scripts::busy_error(const Session& session, const Command& command) const {
  if (command.is(commands::kAllowBusy) && command.id != CommandId::kWatch) return {};
  const bool reads = (redirects_.reads_here(session) && command.is(commands::kReadonly)) ||
                     (command.categories & commands::kSearchCategory) != 0;
  if (command.where == commands::Where::kLeader && !group_.leading() && !reads) return {};
  return state_.scripts().running()->busy_error();
}

// Once a script has run for busy-reply-threshold, the other clients are served again, although nearly all their
// commands get -BUSY. A client with an unanswered request keeps waiting, so that its replies stay in order
// (docs/internals/decisions/0008-busy-scripts.md).
void Scripts::script_runs(commands::ScriptHost::Running& running) {
  const std::uint64_t now_ms = now_.monotonic_us / 1000;
  if (running.since_ms == 0) running.since_ms = now_ms;
  const std::uint64_t threshold_ms = state_.store()->setting_number("busy-reply-threshold", 5000);
  if (threshold_ms == 0 || now_ms - running.since_ms < threshold_ms) return;
  if (!running.slow) {
    running.slow = true;
    host_.log(LogLevel::kWarning,
              fmt::format("Slow script detected: still in execution after {} milliseconds. You can try killing the "
                          "script using the {} KILL command. Script name is: {}.",
                          now_ms - running.since_ms, running.function ? "FUNCTION" : "SCRIPT", running.name));
  }
  flush_log();
  const OnOutOfMemory other_clients(OnOutOfMemory::kThrow);
  busy_ = true;
  host_.serve_busy_clients();
  busy_ = false;
}

void Scripts::script_begins(const commands::Context& context) {
  if (!monitors_.any() || state_.replaying()) return;
  const std::string who = Monitors::name_of(sessions_.find(running_.session), context.origin.node);
  monitors_.script_begins(now_, who, context.db, context.arguments);
}

void Scripts::script_calls(std::uint32_t db, const Command& command, Arguments arguments) {
  monitors_.script_calls(now_, db, command, arguments);
  called_began_ns_ = running_.session == 0 ? 0 : host_.measure_ns();
}

void Scripts::script_called(const Command& command, Arguments arguments, std::string_view reply) {
  Session* const session = tracking_.any() ? sessions_.find(running_.session) : nullptr;
  if (session != nullptr && session->tracking != nullptr) {
    events_.remember_read(*session, command, arguments, running_.caching);
  }
  if (called_began_ns_ != 0) output_.executed_inside(running_.session, command, arguments, called_began_ns_, reply);
}

void Scripts::script_ended(bool again) {
  monitors_.script_ended(again);
  again ? script_log_.clear() : flush_log();
}

void Scripts::script_aborted(std::string_view error) {
  const std::uint64_t now_s = now_.monotonic_us / 1'000'000;
  if (state_.replaying() || (last_abort_.first == now_s && last_abort_.second == error)) return;
  last_abort_ = {now_s, std::string(error)};
  host_.log(LogLevel::kWarning, fmt::format("A script has reached a limit and has changed nothing: {}", error));
}

// Handles redis.log(). Every node runs a replicated script, but only the client's own node writes the line to its
// server log. The lines of a script that runs as a read are buffered, because the script emits them again if it is
// promoted to a write.
void Scripts::script_logs(int level, std::string_view line) {
  constexpr std::size_t kLineMax = 1024;  // as in Redis
  constexpr std::size_t kLinesMax = 1000;
  if (running_.session == 0) return;
  script_log_.emplace_back(static_cast<LogLevel>(level), line.substr(0, kLineMax));
  const commands::ScriptHost::Running* const running = state_.scripts().running();
  if (running == nullptr || running->applying || running->slow || script_log_.size() == kLinesMax) flush_log();
}

// Only the client's own node sleeps, so the other nodes and a replay of the Raft log are not held up.
void Scripts::script_sleeps(std::uint64_t microseconds) {
  if (running_.session != 0) group_.sleep(microseconds);
}

void Scripts::flush_log() {
  for (const auto& [level, line] : script_log_) host_.log(level, line);
  script_log_.clear();
}

}  // namespace redraft::replica
