#include "server/replica/state/once.h"

#include <algorithm>

#include "base/check.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/waiters.h"
#include "server/replica/state/shards/split_replies.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

void repeat_reply(const store::IdempotencyTable::Answer& answer, resp::Writer& reply) {
  // The first bytes of the reply types that are the same in RESP2 and RESP3.
  constexpr std::string_view kSimple = "+-:$";
  const bool kept = answer.reply && !answer.reply->empty();
  if (kept && (!answer.resp3 || reply.resp3() || kSimple.contains(answer.reply->front()))) {
    return reply.raw(*answer.reply);
  }
  reply.error(store::IdempotencyTable::kReplyNotKept);
}

// ---- CLIENT ONCE: a command that has already run gets its stored reply and does not run again

std::uint64_t StateMachine::wall_ms() const {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(store_->to_wall_ms(store_->clock_ms()), 0));
}

store::IdempotencyTable::Policy StateMachine::id_policy() const {
  return has(Feature::kSeparateIdLimits) ? store::IdempotencyTable::Policy::kSeparateLimits
                                         : store::IdempotencyTable::Policy::kOneLimit;
}

store::IdempotencyTable::Use StateMachine::look_up_id(const store::IdempotencyTable::Id& id,
                                                      store::IdempotencyTable::Answer& answer) const {
  using Use = store::IdempotencyTable::Use;
  const store::IdempotencyTable& table = store_->idempotency_table();
  const Use use = table.look_up(id, wall_ms(), answer, id_policy());
  if (use == Use::kAnswered || !store_->shards().active()) return use;
  if (table.look_up(commit_marker_of(id), wall_ms(), answer, id_policy()) != Use::kAnswered) return use;
  // If the marker has come with a slot of another shard, the reply never follows.
  if (awaits_parts(store_->shards(), id)) answer.reply = '-' + std::string(kUndeliveredError) + "\r\n";
  return Use::kAnswered;
}

void StateMachine::execute_once(const Applied& command, resp::Writer& reply, Ran& ran) {
  store::IdempotencyTable& answers = store_->idempotency_table();
  const std::optional<store::IdempotencyTable::Id> id = store::IdempotencyTable::read(command.once.id);
  ensure(id.has_value(), "the leader validated the CLIENT ONCE id before logging the command");
  ran.id = id;
  store::IdempotencyTable::Answer answer;
  switch (look_up_id(*id, answer)) {
    case store::IdempotencyTable::Use::kAnswered:
      ran.earlier_index = answer.index;
      return repeat_reply(answer, reply);
    case store::IdempotencyTable::Use::kForgotten:
      return reply.error(kIdTooOldError);
    case store::IdempotencyTable::Use::kTooNew:
      return reply.error(kIdTooNewError);
    case store::IdempotencyTable::Use::kNever:
      break;
  }
  // If an earlier attempt with this id is still blocked, the client has given up on it. This attempt takes its place.
  if (const std::optional<store::WaiterId> waiter = answers.waiter_of(*id)) {
    Random random(command.seed);
    commands::Context context = this->context(reply, random);
    commands::unblock_waiter(context, {waiter->node, waiter->connection, waiter->number},
                             commands::UnblockReason::kError);
  }
  commands::StoredReply stored(reply, command.once.resp3);
  Applied alone = command;
  alone.once = {};
  execute(alone, stored.writer, ran);
  if (ran.waits) {
    const Caller caller = command.caller();
    return answers.wait({caller.node, caller.connection, caller.number}, {*id, command.once.resp3});
  }
  if (!ran.refused)
    answers.add(ran.reply_follows ? commit_marker_of(*id) : *id, token(), command.once.resp3, stored.text_for_id());
  reply.take(stored.writer);
}

}  // namespace redraft::replica
