#include "server/replica/clients/writes/idempotency.h"

#include <algorithm>
#include <optional>

#include "server/replica/state/once.h"
#include "server/replica/state/shards/split_replies.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using store::IdempotencyTable;

Idempotency::Idempotency(const ClientServices& services) : ClientComponent(services) {}

std::string_view Idempotency::check(const Session& session, const Command& command) const {
  const bool runs = session.transaction.open ? command.id == CommandId::kExec : command.id != CommandId::kMulti;
  if (!runs) return {};
  // If CLIENT ONCE failed, refuse the command that its id was for. A follower refuses it too, because after a redirect
  // the client would run the command without an id. The exception is a CLIENT ONCE that was itself redirected.
  if (session.idempotency_key.refused() && (group_.leading() || !session.idempotency_key.redirected()))
    return kIdRefusedError;
  if (!group_.leading()) return {};
  if (command.where == commands::Where::kForward || command.id == CommandId::kMigrate) {
    return "ERR CLIENT ONCE does not support this command. To use it with PUBLISH, put PUBLISH inside MULTI";
  }
  return {};
}

// Checks the applied state without waiting for a read barrier. The answer is needed at once, because the retry of a
// transaction that has already run must reach its EXEC without an error.
bool Idempotency::has_run(const Session& session) const {
  const std::optional<IdempotencyTable::Id> id = IdempotencyTable::read(session.idempotency_key.id());
  IdempotencyTable::Answer answer;
  return id && session.authenticated && group_.leading() &&
         state_.look_up_id(*id, answer) == IdempotencyTable::Use::kAnswered;
}

bool Idempotency::awaits_reply(const Session& session) const {
  if (!has_run(session)) return false;
  const IdempotencyTable::Id id = *IdempotencyTable::read(session.idempotency_key.id());
  const store::ShardState& shards = state_.store()->shards();
  IdempotencyTable::Answer answer;
  static_cast<void>(state_.look_up_id(id, answer));
  const auto is_of_that_commit = [&answer](const auto& decision) { return decision.second.token == answer.index; };
  return awaits_parts(shards, id) || std::ranges::any_of(shards.decisions, is_of_that_commit);
}

bool Idempotency::answer_as_retry(Session& session, const Pending& head, std::string_view id_text) {
  const std::optional<IdempotencyTable::Id> id = IdempotencyTable::read(id_text);
  if (!id) return false;
  IdempotencyTable::Answer answer;
  const IdempotencyTable::Use use = state_.look_up_id(*id, answer);
  if (use == IdempotencyTable::Use::kAnswered) {
    repeat_reply(answer, session.writer());
    if (answer.index != 0) {
      session.writes.last_token = answer.index;
      session.writes.last_index = std::min(answer.index, state_.applied().value);
    }
    return true;
  }
  if (use == IdempotencyTable::Use::kForgotten && (head.refused || head.tries)) {
    session.writer().error(kIdTooOldError);
    return true;
  }
  if (!in_flight(*id)) return false;
  session.write_own_error(session.writer(), "INDOUBT outcome unknown: an earlier attempt with this id may still run");
  return true;
}

bool Idempotency::in_flight(const IdempotencyTable::Id& id) const {
  return proposed_ids_.contains(group_.raft()->term().value, id) || state_.store()->idempotency_table().waiter_of(id);
}

void Idempotency::proposed(std::string_view id_text) {
  if (const auto id = IdempotencyTable::read(id_text)) proposed_ids_.add(group_.raft()->term().value, *id);
}

}  // namespace redraft::replica
