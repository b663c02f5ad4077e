#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "server/proxy/client/connection_state.h"
#include "server/proxy/client/handshake.h"
#include "server/proxy/client/sent_request.h"

namespace redraft::proxy {

// Decides which requests of one connection are resent under their idempotency keys (CLIENT ONCE). It sees only requests
// that no session records, which below feature level 4 are all of them. The ids are the client's, or come from WriteIds
// (docs/internals/decisions/0027-proxy-and-shards.md).
class IdResends {
 public:
  void on_accepted(const Handshake& handshake, std::uint64_t now_ms);
  // Sets the request's `has_id` and `may_leave_id_unused`. `state` is the connection's state before the request.
  void describe(SentRequest& request, const ConnectionState& state) const;
  // Clears `in_doubt` for the requests without a reply that can safely be resent. Call it when a leader is left.
  void choose(std::deque<SentRequest>& requests);
  // Returns the CLIENT PROXIED RESENDS that makes the next leader keep the order of the ids in the unanswered
  // `requests`, or an empty string if that is unnecessary.
  [[nodiscard]] std::string announcement(const ConnectionState& state, std::string_view requests) const;
  // Returns true if the id for the next request comes from WriteIds.
  [[nodiscard]] static bool is_of_proxy(const ConnectionState& state);

  // Returns how often a leader was left while a request with an id may have run there.
  [[nodiscard]] std::uint64_t doubts() const { return doubts_; }
  // Returns the wall-clock time of the last leader that has accepted a handshake, or 0 if it is not known.
  [[nodiscard]] std::uint64_t leader_time_ms(std::uint64_t now_ms) const {
    return wall_ms_ == 0 ? 0 : wall_ms_ + (now_ms - accepted_ms_);
  }

 private:
  bool leader_takes_ids_ = true;
  std::uint64_t wall_ms_ = 0;
  std::uint64_t accepted_ms_ = 0;
  std::uint64_t doubts_ = 0;
};

}  // namespace redraft::proxy
