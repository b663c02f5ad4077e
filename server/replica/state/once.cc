#include "server/replica/state/once.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "server/commands/feature_level.h"
#include "server/commands/waiters.h"
#include "server/replica/state/state_machine.h"

// CLIENT ONCE: a command that has already run gets its stored reply and does not run again.

namespace redraft::replica {

using store::Answers;

std::uint64_t StateMachine::wall_ms() const {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(store_->to_wall_ms(store_->clock_ms()), 0));
}

Answers::Policy StateMachine::id_policy() const {
  return applied_level() >= commands::kThirdLevel ? Answers::Policy::kSeparateLimits : Answers::Policy::kOneLimit;
}

Answers::Use StateMachine::look_up_id(const Answers::Id& id, Answers::Answer& answer) const {
  return store_->answers().look_up(id, wall_ms(), answer, id_policy());
}

void StateMachine::execute_once(const Applied& command, resp::Writer& reply, Ran& ran) {
  Answers& answers = store_->answers();
  const std::optional<Answers::Id> id = Answers::read(command.once.id);
  ensure(id.has_value(), "the leader validated the CLIENT ONCE id before logging the command");
  ran.id = id;
  Answers::Answer answer;
  switch (look_up_id(*id, answer)) {
    case Answers::Use::kAnswered:
      ran.earlier_index = answer.index;
      return repeat_reply(answer, reply);
    case Answers::Use::kForgotten:
      return reply.error(kIdTooOldError);
    case Answers::Use::kTooNew:
      return reply.error("ERR The time in the id is in the future: see TIME. The command has not run");
    case Answers::Use::kNever:
      break;
  }
  // The client has given up on the attempt that is still blocked, so this attempt takes its place.
  if (const std::optional<store::WaiterId> waiter = answers.waiter_of(*id)) {
    Random random(command.seed);
    commands::Context context = this->context(reply, random);
    commands::unblock_waiter(context, {waiter->node, waiter->connection, waiter->number},
                             commands::UnblockReason::kError);
  }
  std::string text;
  resp::Writer writer(text, command.once.resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  Applied alone = command;
  alone.once = {};
  execute(alone, writer, ran);
  if (ran.waits) {
    const Caller caller = command.caller();
    return answers.wait({caller.node, caller.connection, caller.number}, {*id, command.once.resp3});
  }
  if (!ran.refused) answers.add(*id, applied_.value, command.once.resp3, text);
  reply.raw(text);
}

void repeat_reply(const Answers::Answer& answer, resp::Writer& reply) {
  // The first bytes of the reply types that are the same in RESP2 and RESP3.
  constexpr std::string_view kSimple = "+-:$";
  const bool kept = answer.reply && !answer.reply->empty();
  if (kept && (!answer.resp3 || reply.resp3() || kSimple.find(answer.reply->front()) != std::string_view::npos)) {
    return reply.raw(*answer.reply);
  }
  reply.error(Answers::kReplyNotKept);
}

}  // namespace redraft::replica
