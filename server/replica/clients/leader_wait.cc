#include "server/replica/clients/leader_wait.h"

#include <algorithm>

namespace redraft::replica {

LeaderWait::LeaderWait(const ClientServices& services, ReadyQueue& ready)
    : settings_(services.settings), now_(services.now), sessions_(services.sessions), ready_(ready) {}

// The leaderless-wait timeout starts when the request arrived, or when the leader was lost if that was later. This way
// the timeouts of pipelined requests do not add up.
bool LeaderWait::hold(Session& session) {
  const std::uint64_t end = session.request_end();
  const std::uint64_t lost_us = leader_lost_us_.value_or(now_.monotonic_us);
  const std::uint64_t since_us = std::max(session.arrivals.of_request(end), lost_us);
  const std::uint64_t until_us = since_us + std::uint64_t{settings_.values().leaderless_wait_ms} * 1000;
  session.arrivals.forget_refusals_before(lost_us);
  if (now_.monotonic_us >= until_us || session.arrivals.refuses_pipeline()) {
    session.arrivals.refused(session.input.size(), session.parser.consumed(), now_.monotonic_us);
    return false;
  }
  hold_until(session, until_us);
  return true;
}

void LeaderWait::hold_until(Session& session, std::uint64_t until_us) {
  session.hold(Hold::kNoLeader);
  parked_.emplace(until_us, session.id());
}

void LeaderWait::release(bool leader_is_known) {
  if (leader_is_known) {
    leader_lost_us_.reset();
  } else if (!leader_lost_us_) {
    leader_lost_us_ = now_.monotonic_us;
  }
  while (!parked_.empty() && (leader_is_known || now_.monotonic_us >= parked_.begin()->first)) {
    Session* session = sessions_.find(parked_.begin()->second);
    parked_.erase(parked_.begin());
    if (session == nullptr || !session->held(Hold::kNoLeader)) continue;
    ready_.resume(*session, Hold::kNoLeader);
  }
}

}  // namespace redraft::replica
