#include "server/replica/state/once.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "server/commands/waiters.h"
#include "server/replica/state/state_machine.h"

// CLIENT ONCE: a command that was answered before is answered again, and does not run.

namespace redraft::replica {

using store::Answers;

std::uint64_t StateMachine::wall_ms() const {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(store_->to_wall_ms(store_->clock_ms()), 0));
}

void StateMachine::execute_once(const Applied& command, resp::Writer& reply, Ran& ran) {
  Answers& answers = store_->answers();
  const std::optional<Answers::Id> id = Answers::read(command.once.id);
  ensure(id.has_value(), "the leader has read a command's id before it logged it");
  Answers::Answer answer;
  switch (answers.look_up(*id, wall_ms(), answer)) {
    case Answers::Use::kAnswered:
      return answer_again(answer, reply, ran);
    case Answers::Use::kForgotten:
      return reply.error(
          "ONCELATE The id is too old: it is not known any more whether its command has run, and it does not run now");
    case Answers::Use::kTooNew:
      return reply.error("ERR The time in the id is in the future: see TIME. The command has not run");
    case Answers::Use::kNever:
      break;
  }
  // Its connection was lost, or this would not have been sent again: whoever waits now gets what comes.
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

void StateMachine::answer_again(const Answers::Answer& answer, resp::Writer& reply, Ran& ran) {
  ran.earlier_index = answer.index;
  // The first byte of what RESP2 has, too, and reads the same.
  constexpr std::string_view kSimple = "+-:$";
  const bool kept = answer.reply && !answer.reply->empty();
  if (kept && (!answer.resp3 || reply.resp3() || kSimple.find(answer.reply->front()) != std::string_view::npos)) {
    return reply.raw(*answer.reply);
  }
  reply.error(Answers::kReplyNotKept);
}

}  // namespace redraft::replica
