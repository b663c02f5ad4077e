#include "server/replica/state/once.h"

#include "server/commands/feature_level.h"
#include "server/replica/clients/clients.h"

// CLIENT ONCE gives an id to the next command, or to the transaction that follows or contains it. A command that
// reaches the log is deduplicated at apply (state/once.cc). A command that does not, because it is refused or turns
// out to only read, looks its id up here, after a read barrier.

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using store::Answers;

bool Clients::take_once(Session& session, const Command& command, Arguments arguments) {
  if (!Answers::read(arguments[2])) {
    return refuse(session, &command, "ERR The id must be the time in milliseconds, '-' and what makes it unique");
  }
  const std::string id(arguments[2]);
  if (session.transaction.open) {
    if (!queue(session, command, arguments)) return false;
    if (session.transaction.aborted && !group_.leading()) return true;
  } else {
    // A cluster client follows this redirect together with that of the next command.
    if (!group_.leading()) {
      const bool taken = take_elsewhere(session, command, arguments);
      if (taken) set_id(session, kIdRefused);
      session.once_redirected = taken;
      return taken;
    }
    output_.count(session, command);
    output_.executed(session, command, arguments, host_.measure_ns(), {});
    answer(session, [](resp::Writer& reply) { reply.ok(); });
  }
  set_id(session, id);
  return true;
}

void Clients::set_id(Session& session, std::string_view id) {
  session.once = id;
  session.once_number = session.command_number;
  session.once_redirected = false;
}

// Returns an error for a command that its id would not protect from running twice.
std::string_view Clients::objection_to_id(const Session& session, const Command& command) const {
  const bool runs = session.transaction.open ? command.id == CommandId::kExec : command.id != CommandId::kMulti;
  if (!runs) return {};
  // A follower refuses it too: after a redirect, the client would run the command without an id.
  if (session.once == kIdRefused && (group_.leading() || !session.once_redirected)) return kUnderNoId;
  if (!group_.leading()) return {};
  if (group_.feature_level() < commands::kSecondLevel) {
    return "ERR Not all nodes know CLIENT ONCE any more";
  }
  if (command.where == commands::Where::kForward || command.id == CommandId::kMigrate) {
    return "ERR CLIENT ONCE is not for this command. PUBLISH can have an id inside MULTI";
  }
  return {};
}

// Clears the id after the command that it covers. Keeps it after CLIENT ONCE itself and inside MULTI.
void Clients::spend_id(Session& session) {
  if (session.once_number != session.command_number && !session.transaction.open) session.once.clear();
}

void Clients::note_proposed(std::string_view id_text) {
  if (const auto id = Answers::read(id_text)) proposed_ids_.add(group_.raft()->term().value, *id);
}

// A transaction that has run must reach its EXEC without an error, so this cannot wait for a barrier.
bool Clients::id_has_run(const Session& session) const {
  const std::optional<Answers::Id> id = Answers::read(session.once);
  Answers::Answer answer;
  return id && session.authenticated && group_.leading() && state_.look_up_id(*id, answer) == Answers::Use::kAnswered;
}

void Clients::answer_error(Session& session, const Command& command, std::string_view error) {
  const bool may_write = command.where == commands::Where::kLeader && !command.is(commands::kReadonly);
  const bool covered = command.id == CommandId::kExec || (may_write && !session.transaction.open);
  const bool may_be_retry = covered && session.authenticated && group_.leading() && Answers::read(session.once);
  if (!may_be_retry) return answer(session, [error](resp::Writer& reply) { reply.error(error); });
  Pending pending{.kind = Pending::Kind::kRead,
                  .silent = session.silent,
                  .refused = true,
                  .command = &command,
                  .number = session.command_number};
  CommandHeader header{.id = command.id};
  std::vector<std::string_view> with_id;
  const Arguments arguments = add_id(session, pending, header, std::span(&error, 1), with_id);
  keep_arguments(session, pending, header, arguments);
  wait_for_round(session, pending);
  session.pending.push_back(pending);
}

bool Clients::answer_as_retry(Session& session, const Pending& head, std::string_view id_text) {
  const std::optional<Answers::Id> id = Answers::read(id_text);
  if (!id) return false;
  Answers::Answer answer;
  const Answers::Use use = state_.look_up_id(*id, answer);
  if (use == Answers::Use::kAnswered) {
    repeat_reply(answer, session.writer());
    if (answer.index != 0) session.last_write_index = answer.index;
    return true;
  }
  if (use == Answers::Use::kForgotten && (head.refused || head.tries)) {
    session.writer().error(kIdTooOldError);
    return true;
  }
  const bool in_flight =
      proposed_ids_.contains(group_.raft()->term().value, *id) || state_.store()->answers().waiter_of(*id);
  if (in_flight) session.writer().error("INDOUBT outcome unknown: an earlier attempt with this id may still run");
  return in_flight;
}

Clients::Arguments Clients::add_id(const Session& session, Pending& pending, CommandHeader& header, Arguments arguments,
                                   std::vector<std::string_view>& with_id) {
  pending.has_id = true;
  with_id.assign(arguments.begin(), arguments.end());
  replica::add_id({session.once, session.writer().resp3()}, header, with_id);
  return with_id;
}

// Client libraries follow a redirect with the command alone, so the next node would not get its id.
void Clients::redirect(Session& session, const Pending& pending, Arguments arguments, resp::Writer& reply) {
  if (!pending.has_id || session.proxied) return redirect(session, *pending.command, arguments, reply);
  reply.error("INDOUBT outcome unknown: send the command again with its id");
}

}  // namespace redraft::replica
