// The functions of ProxiedConnection for a refusal without a session, which is the only kind below feature level 4.
// No later leader can tell what has run then, so the proxy waits for the node's reply to every request.

#include <utility>

#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy/link/node_protocol.h"

namespace redraft::proxy {
namespace {

// A request with an idempotency key is resent for this long to a leader that keeps answering INDOUBT.
constexpr std::uint64_t kDoubtMax_ms = 5000;

}  // namespace

// Records the outcome of a request that was refused, or that came after a refused one.
void ProxiedConnection::settle(Request& request, std::string_view reply) {
  if (!refuses(request, reply)) {
    over_ = request.has_parts && reply.front() != '-';  // only the oldest request's multi-part reply can be matched
    request.in_doubt = (request.queued ? reply != "+QUEUED\r\n" : request.in_doubt) &&
                       !is_error_without_effect(*request.command, reply) && !is_misrouted(reply);
    request.reply = reply;
  } else {
    note_leader(reply);
    request.in_doubt = request.in_doubt && is_in_doubt(reply);
    if (is_in_doubt(reply) && link_.settled == 0 && std::exchange(oldest_.doubted_term, term()) != term()) {
      oldest_.doubted_ms = now_ms_;
    }
  }
  if (++link_.settled == queue_.size() && !over_) leave_leader();
}

// Returns true if a request that has got INDOUBT is sent again under its CLIENT ONCE id.
bool ProxiedConnection::resends_by_id(const Request& request) const {
  const bool is_final =
      link_.settled == 0 && oldest_.doubted_term == term() && now_ms_ > oldest_.doubted_ms + kDoubtMax_ms;
  return request.has_id && !is_final;
}

}  // namespace redraft::proxy
