#include "server/replica/clients/client_output.h"

#include <utility>

#include "server/commands/scripts.h"
#include "server/replica/clients/administration.h"

namespace redraft::replica {

using commands::Command;

namespace {

// For a request of more than this many bytes, MONITOR shows only the command name, because formatting the arguments
// would stall the event loop.
constexpr std::uint64_t kShownMax = std::uint64_t{4} << 20;

}  // namespace

// In RESP2, a message must not overtake the reply of the transaction that has subscribed to it.
void ClientOutput::commit_replied(Session& session, std::size_t begin) {
  const auto withheld = withheld_.find(session.id());
  if (withheld == withheld_.end() || (session.subscribed() && !session.writer().resp3())) return;
  // The reply keeps its buffer, because there may be no memory for a copy.
  withheld->second = std::exchange(session.output(), session.output().substr(0, begin));
  withheld->second.erase(0, begin);
}

bool ClientOutput::withholds_reply(SessionId session) const {
  const auto withheld = withheld_.find(session);
  return withheld != withheld_.end() && !withheld->second.empty();
}

std::string ClientOutput::release_reply(SessionId session) {
  auto withheld = withheld_.extract(session);
  return withheld ? std::move(withheld.mapped()) : std::string();
}

void ClientOutput::answer(Session& session, const std::function<void(resp::Writer&)>& write) {
  // A proxy can tell by itself that MULTI and queued commands were accepted.
  const auto note_if_predictable = [&session](std::string_view reply) {
    if (session.proxy.session == nullptr || (reply != "+OK\r\n" && reply != "+QUEUED\r\n")) return;
    session.proxy.session->note_recoverable(session.command_number);
  };
  if (session.pending.empty()) {
    const Reply written(*this, session, session.silent);
    const std::size_t begin = session.output().size();
    write(session.writer());
    return note_if_predictable(session.output_from(begin));
  }
  Pending pending{.kind = Pending::Kind::kReply, .silent = session.silent, .number = session.command_number};
  pending.offset = session.arena.size();
  resp::Writer writer(session.arena, session.writer().protocol());
  write(writer);
  pending.size = session.arena.size() - pending.offset;
  session.pending.push_back(pending);
  note_if_predictable(std::string_view(session.arena).substr(pending.offset));
}

// Commands from this process itself, and the proxy port's handshake, are not user load and are left out of all
// statistics.
bool ClientOutput::is_own(const Session& session, const Command& command) {
  return session.address().own_process || command.id == commands::CommandId::kClientProxied;
}

void ClientOutput::count(Session& session, const Command& command) {
  if (is_own(session, command)) return;
  ++statistics_.commands.total;
  if (session.traffic.command_accepted()) statistics_.count_pipeline();
  session.last_command = command.name;
  ++statistics_.per_command[static_cast<std::size_t>(command.id)].calls;
  if (is_flush(command)) log_flush(host_, session, command, "asks for");
}

bool ClientOutput::may_begin_untimed(const Session& session, const Command& command) const {
  const bool takes_constant_time = command.is(commands::kFast) || command.id == commands::CommandId::kSet;
  return takes_constant_time && commands::is_simple(command) && !is_own(session, command) && !monitors_.any() &&
         timings_.ignores_quick(kUntimedBytesMax) && !timings_.hot_keys().active(now_.wall_ms);
}

std::uint64_t ClientOutput::time_untimed(const Command& command, std::uint64_t begin_ns, std::uint32_t untimed,
                                         std::uint32_t shares) {
  const std::uint64_t each_ns = (host_.measure_ns() - begin_ns) / shares;
  Statistics::PerCommand& one = statistics_.per_command[static_cast<std::size_t>(command.id)];
  one.nanoseconds += each_ns * untimed;
  one.microseconds = one.nanoseconds / 1000;
  timings_.untimed(command, each_ns / 1000, untimed);
  return begin_ns + each_ns * untimed;
}

void ClientOutput::count_errors(const Session& session, std::size_t begin) {
  if (session.address().own_process) return;
  const std::string_view reply = session.output_from(begin);
  const bool counted = inner_runs_.counted(reply);
  if (reply.empty() || reply.front() != '-' || counted) return;
  statistics_.count_error(reply.substr(1, reply.find_first_of(" \r") - 1));
}

void ClientOutput::count_failed(const Command& command) {
  ++statistics_.per_command[static_cast<std::size_t>(command.id)].failed;
}

std::uint64_t ClientOutput::executed(const Session& session, const Command& command, Arguments arguments,
                                     std::uint64_t begin_ns, std::string_view reply) {
  const std::uint64_t taken_ns = host_.measure_ns() - begin_ns;
  if (is_own(session, command)) return taken_ns;
  if (const std::uint64_t inner = inner_runs_.take_count(); inner != 0) {
    if (Session* const caller = sessions_.find(session.id())) caller->traffic.ran_inside(inner);
  }
  const Cost cost{taken_ns / 1000, size_of_request(arguments), reply.size()};
  // A blocked command was already sent to MONITOR when it blocked.
  const bool shown = session.blocked_command == &command;
  if (monitors_.any() && !shown) {
    const std::size_t count = cost.request_bytes > kShownMax ? 1 : arguments.size();
    show(&session, self_.node, session.db, command, arguments.first(count));
  }
  Statistics::PerCommand& one = statistics_.per_command[static_cast<std::size_t>(command.id)];
  const bool failed = reply.starts_with('-');
  if (failed && reply.starts_with("-NOPERM ") && !commands::is_script_call(command)) {
    --one.calls;
    ++one.rejected;
    return taken_ns;
  }
  one.nanoseconds += taken_ns;
  one.microseconds = one.nanoseconds / 1000;
  if (failed) ++one.failed;
  if (timings_.is_costly(command, cost)) {
    timings_.command(session, command, arguments, cost, now_.wall_ms);
  } else {
    timings_.command(command, cost.taken_us, now_.wall_ms);
  }
  timings_.hot_keys().ran(command, arguments, taken_ns, cost.request_bytes + cost.reply_bytes, now_.wall_ms);
  return taken_ns;
}

void ClientOutput::executed_inside(std::uint64_t by, const Command& command, Arguments arguments,
                                   std::uint64_t begin_ns, std::string_view reply) {
  const std::uint64_t taken_ns = host_.measure_ns() - begin_ns;
  if (is_flush(command) && !reply.starts_with('-')) {
    // With shards, a client's own flush runs as a transaction, and `count` has logged it.
    if (const Session* const caller = sessions_.find(by); caller != nullptr && caller->last_command != command.name) {
      log_flush(host_, *caller, command, "has run, in a script or transaction,");
    }
  }
  if (inner_runs_.count_quickly(command, arguments, taken_ns, reply, now_.wall_ms)) return;
  const Session* const session = sessions_.find(by);
  if (session != nullptr) inner_runs_.add(*session, command, arguments, taken_ns, reply, now_.wall_ms);
}

void ClientOutput::executed_queued(std::uint64_t by, const Command& command, Arguments arguments,
                                   std::uint64_t begin_ns, std::string_view reply) {
  if (local::HotKeys& hot_keys = timings_.hot_keys(); hot_keys.active(now_.wall_ms)) {
    hot_keys.add(command, arguments, host_.measure_ns() - begin_ns, size_of_request(arguments) + reply.size());
  }
  executed_inside(by, command, arguments, begin_ns, reply);
}

void ClientOutput::show(const Session* session, std::uint64_t node, std::uint32_t db, const commands::Command& command,
                        Arguments arguments) {
  if (!state_.replaying()) monitors_.show(now_, Monitors::name_of(session, node), db, command, arguments);
}

}  // namespace redraft::replica
