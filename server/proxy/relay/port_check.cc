#include "server/proxy/relay/port_check.h"

#include <utility>

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kSlowMin_ms = 1000;  // a pause of the proxy also ends a race, and delays one question
constexpr std::uint64_t kRaceFailsFrom_us =
    250'000;  // with such round trips, a race's connections may not open in time
constexpr std::uint64_t kFindingLasts_ms = 3000;
constexpr std::uint32_t kTimeoutsMin = 3;    // the third one is on a relayed route
constexpr std::uint64_t kPauseMin_ms = 500;  // a proxy that stops for so long may cause a timeout itself

}  // namespace

// Questions are small, and use an old connection. So they can pass while the link cannot.
void PortCheck::tick(const Link& link, const NodeQuery* direct, bool is_slow) {
  const std::uint64_t now_ms = host_.now_ms();
  if (!is_slow || !link.route().empty()) slow_since_ms_ = now_ms;
  if (slow_since_ms_ == now_ms && now_ms >= held_until_ms_) delay_us_ = 0;

  const bool was_paused = now_ms > std::exchange(ticked_ms_, now_ms) + kPauseMin_ms;
  if (was_paused || direct == nullptr || !direct->view() || now_ms > timeout_ms_ + kFindingLasts_ms) series_ = 0;
  if (std::exchange(link_timeouts_, link.timeouts()) >= link.timeouts()) return;
  timeout_ms_ = now_ms;
  if (series_++ == 0) series_began_ms_ = now_ms;
  if (series_ >= kTimeoutsMin) hold(1000 * (now_ms - series_began_ms_));
}

// The best route should take about as long as the way to a follower, and from there to the leader's peer port.
void PortCheck::judge(const RouteRace& race, const NodeQuery* direct, const View& relay) {
  if (race.is_leader_lossy()) return hold(race.mean_us());
  if (host_.now_ms() < slow_since_ms_ + kSlowMin_ms || direct == nullptr || !race.control_us()) return;
  const std::uint64_t best_us = race.shortest_us().value_or(direct->last_round_trip_us());
  const bool is_measured = race.shortest_us() || best_us >= kRaceFailsFrom_us;
  const std::uint64_t expected_us = *race.control_us() + relay.leader_round_trip_us;
  delay_us_ = is_measured && RouteRace::is_clearly_slower(best_us, expected_us) ? best_us : 0;
}

void PortCheck::hold(std::uint64_t delay_us) {
  delay_us_ = delay_us;
  held_until_ms_ = host_.now_ms() + kFindingLasts_ms;
}

}  // namespace redraft::proxy
