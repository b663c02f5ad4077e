#include "server/proxy/client/id_resends.h"

#include <algorithm>

#include "resp/parser.h"
#include "server/commands/scripts.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/requests.h"
#include "server/store/idempotency_table.h"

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

std::string IdResends::announcement(const ConnectionState& state, std::string_view requests) const {
  if (doubts_ == 0 || requests.empty()) return {};
  const std::string all = state.once_request() + std::string(requests);
  protocol::AnnounceResends resends;
  auto parser = resp::RequestParser::without_limits();
  for (std::string_view left = all; begins_with_request(parser, left); left.remove_prefix(parser.consumed())) {
    if (command_of(parser.arguments()).id != commands::CommandId::kClientOnce) continue;
    if (const auto id = store::IdempotencyTable::read(parser.arguments()[2])) {
      resends.ids.push_back({id->made_ms, id->hash});
    }
  }
  return resends.ids.size() < 2 ? std::string() : protocol::encode(resends);
}

}  // namespace redraft::proxy
