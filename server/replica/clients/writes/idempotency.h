#pragma once

#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/writes/proposed_ids.h"

namespace redraft::replica {

// Makes the checks for idempotent commands that happen outside the Raft log. CLIENT ONCE gives an id to the next
// command, or to the transaction that follows or contains it. A command that reaches the log is deduplicated when it is
// applied (StateMachine::execute_once). For a command that is refused or turns out to only read, this class looks up
// the id after a read barrier.
class Idempotency : private ClientComponent {
 public:
  // The error for a command whose CLIENT ONCE was refused.
  static constexpr std::string_view kIdRefusedError =
      "ERR The command did not run because the preceding CLIENT ONCE failed";

  explicit Idempotency(const ClientServices& services);

  // Returns an error if the session's CLIENT ONCE id cannot protect this command from running twice, and otherwise an
  // empty string.
  [[nodiscard]] std::string_view check(const Session& session, const commands::Command& command) const;
  // Returns true if the applied state has a stored reply for the session's CLIENT ONCE id.
  [[nodiscard]] bool has_run(const Session& session) const;
  // Returns true if the command with that id has committed, but other shards have yet to run their parts.
  [[nodiscard]] bool awaits_reply(const Session& session) const;
  // Answers a retried request and returns true if an earlier attempt with the same CLIENT ONCE id determines the reply.
  // Returns false otherwise. The request's read barrier must have passed.
  [[nodiscard]] bool answer_as_retry(Session& session, const Pending& head, std::string_view id_text);

  // `proposed` records that a command with this CLIENT ONCE id is in flight, and `applied` removes that record.
  void proposed(std::string_view id_text);
  void applied(const store::IdempotencyTable::Id& id) { proposed_ids_.applied(id); }

 private:
  [[nodiscard]] bool in_flight(const store::IdempotencyTable::Id& id) const;

  ProposedIds proposed_ids_;
};

}  // namespace redraft::replica
