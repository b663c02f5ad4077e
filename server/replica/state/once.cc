#include "server/replica/state/once.h"

namespace redraft::replica {

void repeat_reply(const store::IdempotencyTable::Answer& answer, resp::Writer& reply) {
  // The first bytes of the reply types that are the same in RESP2 and RESP3.
  constexpr std::string_view kSimple = "+-:$";
  const bool kept = answer.reply && !answer.reply->empty();
  if (kept && (!answer.resp3 || reply.resp3() || kSimple.find(answer.reply->front()) != std::string_view::npos)) {
    return reply.raw(*answer.reply);
  }
  reply.error(store::IdempotencyTable::kReplyNotKept);
}

}  // namespace redraft::replica
