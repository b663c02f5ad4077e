#pragma once

#include <cstdint>
#include <deque>

#include "server/proxy/client/connection_state.h"
#include "server/proxy/client/sent_request.h"

namespace redraft::proxy {

// Decides which requests of one connection are resent under their client's idempotency keys (CLIENT ONCE). It sees only
// requests that no session records, which with `proxy-retry-writes no` are all of them.
class IdResends {
 public:
  // Sets the request's `has_id` and `may_leave_id_unused`. `state` is the connection's state before the request.
  static void describe(SentRequest& request, const ConnectionState& state);
  // Clears `in_doubt` for the requests without a reply that can safely be resent. Call it when a leader is left.
  void choose(std::deque<SentRequest>& requests);

  // Returns how often a leader was left while a request with an id may have run there.
  [[nodiscard]] std::uint64_t doubts() const { return doubts_; }

 private:
  std::uint64_t doubts_ = 0;
};

}  // namespace redraft::proxy
