#pragma once

#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proposed_ids.h"

namespace redraft::replica {

// The checks for idempotent commands that are made outside the log. CLIENT ONCE gives an id to the next command, or to
// the transaction that follows or contains it. A command that reaches the log is deduplicated at apply
// (StateMachine::execute_once). A command that does not, because it is refused or turns out to only read, looks its id
// up here, after a read barrier.
class Idempotency {
 public:
  // The error for a command whose CLIENT ONCE was refused.
  static constexpr std::string_view kIdRefusedError =
      "ERR The command did not run because the preceding CLIENT ONCE failed";

  explicit Idempotency(const ClientServices& services);

  // Returns the error for a command that the session's id would not protect from running twice, or an empty string.
  [[nodiscard]] std::string_view check(const Session& session, const commands::Command& command) const;
  // Returns true if the applied state has a reply for the session's id.
  [[nodiscard]] bool has_run(const Session& session) const;
  // Answers a read whose barrier has passed, if an earlier attempt with this id decides the reply. Returns false
  // otherwise.
  [[nodiscard]] bool answer_as_retry(Session& session, const Pending& head, std::string_view id_text);

  // These record that a command with this id is in flight, and that it no longer is.
  void proposed(std::string_view id_text);
  void applied(const store::IdempotencyTable::Id& id) { proposed_ids_.applied(id); }

 private:
  Group& group_;
  StateMachine& state_;

  ProposedIds proposed_ids_;
};

}  // namespace redraft::replica
