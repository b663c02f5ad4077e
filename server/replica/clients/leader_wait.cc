#include "server/replica/clients/leader_wait.h"

#include <algorithm>

#include "server/proxy_protocol/requests.h"

namespace redraft::replica {

LeaderWait::LeaderWait(const ClientServices& services, ReadyQueue& ready) : ClientComponent(services), ready_(ready) {}

// The leaderless-wait timeout starts when the request arrived, or when the leader was lost if that was later. This way
// the timeouts of pipelined requests do not add up.
bool LeaderWait::hold(Session& session) {
  const std::uint64_t end = session.request_end();
  const std::uint64_t lost_us = leader_lost_us_.value_or(now_.monotonic_us);
  const std::uint64_t since_us = std::max(session.arrivals.of_request(end), lost_us);
  std::uint64_t wait_ms = settings_.values().leaderless_wait_ms;
  if (session.half_closed) wait_ms = std::min(wait_ms, protocol::kHalfClosedWait_ms);
  const std::uint64_t until_us = since_us + wait_ms * 1000;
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
  if (!leader_is_known) release_half_closed();
  while (!parked_.empty() && (leader_is_known || now_.monotonic_us >= parked_.begin()->first)) {
    Session* session = sessions_.find(parked_.begin()->second);
    parked_.erase(parked_.begin());
    if (session == nullptr || !session->held(Hold::kNoLeader)) continue;
    ready_.resume(*session, Hold::kNoLeader);
  }
}

// Dispatching their requests again gives them the shorter timeout.
void LeaderWait::release_half_closed() {
  constexpr std::uint64_t kCheckEvery_us = 50'000;
  if (now_.monotonic_us < checked_us_ + kCheckEvery_us) return;
  checked_us_ = now_.monotonic_us;
  std::erase_if(parked_, [this](const auto& parked) {
    Session* const session = sessions_.find(parked.second);
    if (session == nullptr || !session->half_closed || !session->held(Hold::kNoLeader)) return false;
    ready_.resume(*session, Hold::kNoLeader);
    return true;
  });
}

}  // namespace redraft::replica
