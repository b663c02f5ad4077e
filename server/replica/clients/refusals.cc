#include "server/replica/clients/refusals.h"

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "server/replica/clients/writes/request_encoding.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using store::IdempotencyTable;

Refusals::Refusals(const ClientServices& services, WatchedKeys& watched_keys, Idempotency& idempotency)
    : ClientComponent(services), watched_keys_(watched_keys), idempotency_(idempotency) {}

// A refused command aborts the transaction that it would have been queued in.
bool Refusals::refuse(Session& session, const Command* command, std::string_view why) {
  if (command != nullptr) ++statistics_.per_command[static_cast<std::size_t>(command->id)].rejected;
  if (command != nullptr && command->id == CommandId::kExec) return refuse_exec(session, *command, why);
  if (command != nullptr && command->id == CommandId::kClientOnce)
    session.idempotency_key.refuse(session.command_number);
  if (session.transaction.open) session.transaction.aborted = true;
  if (command == nullptr) {
    output_.answer(session, [why](resp::Writer& reply) { reply.error(why); });
  } else if (session.transaction.open && idempotency_.has_run(session)) {
    // The transaction has already run under this CLIENT ONCE id, so accept the command. EXEC will repeat the stored
    // reply.
    output_.answer(session, [](resp::Writer& reply) { reply.simple("QUEUED"); });
  } else {
    answer_error(session, *command, why);
  }
  return true;
}

// An EXEC that may not run discards its transaction and replies with the reason.
bool Refusals::refuse_exec(Session& session, const Command& command, std::string_view why) {
  watched_keys_.end_transaction(session);
  if (why.starts_with("ERR ")) why.remove_prefix(4);
  answer_error(session, command, "EXECABORT Transaction discarded because of: " + std::string(why));
  return true;
}

// A write that gets this error has certainly not run, because it was never proposed. Reads continue, and writes resume
// as soon as the disk has free space (storage-faults row 7).
bool Refusals::refuse_write(Session& session, const Command& command) {
  answer_error(session, command, disk_error());
  return true;
}

std::string_view Refusals::disk_error() const {
  return group_.disk_full()
             ? "MISCONF Errors writing to the log: No space left on device"
             : "MISCONF Writes are refused because disk writes have stalled on a majority of the nodes: see their logs";
}

void Refusals::answer_error(Session& session, const Command& command, std::string_view error) {
  const bool may_write = command.where == commands::Where::kLeader && !command.is(commands::kReadonly);
  const bool covered = command.id == CommandId::kExec || (may_write && !session.transaction.open);
  const bool may_be_retry =
      covered && session.authenticated && group_.leading() && IdempotencyTable::read(session.idempotency_key.id());
  if (!may_be_retry)
    return output_.answer(session, [&](resp::Writer& reply) { session.write_own_error(reply, error); });
  Pending pending{.kind = Pending::Kind::kRead,
                  .silent = session.silent,
                  .refused = true,
                  .command = &command,
                  .number = session.command_number};
  std::vector<std::string_view> with_id;
  keep_arguments(host_, session, pending, append_id(session, pending, std::span(&error, 1), with_id));
  pending.round = group_.reads().join(session.id());
  session.pending.push_back(pending);
}

}  // namespace redraft::replica
