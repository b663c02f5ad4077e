#include "server/proxy/client/id_resends.h"

#include <algorithm>

#include "server/commands/scripts.h"
#include "server/proxy/client/request_kinds.h"

namespace redraft::proxy {

void IdResends::describe(SentRequest& request, const ConnectionState& state) {
  request.has_id = request.in_doubt && state.has_id();
  if (!request.has_id) return;
  request.may_leave_id_unused = commands::is_script_call(*request.command) || commands::may_block(*request.command) ||
                                state.transaction_has_script();
}

// A resent read could see the effect of a later write that may already have run, so such a write is not resent. The
// same holds after a request that may have left its id unused, and would then run again.
void IdResends::choose(std::deque<SentRequest>& requests) {
  if (std::ranges::any_of(requests, [](const SentRequest& one) { return one.has_id && one.in_doubt; })) ++doubts_;
  bool repeats = false;
  for (SentRequest& request : requests) {
    const bool is_lost = request.in_doubt && request.reply.empty();
    if (request.discards || (request.in_doubt && !(is_lost && request.has_id))) continue;
    if (is_lost && !repeats) request.in_doubt = false;
    repeats = repeats || request.may_leave_id_unused || !(is_lost || request.queued || prepares(*request.command));
  }
}

}  // namespace redraft::proxy
