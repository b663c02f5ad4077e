#pragma once

#include <cstdint>

#include "server/proxy/link/link.h"
#include "server/proxy/relay/route_race.h"
#include "server/proxy/watch/node_query.h"

namespace redraft::proxy {

// Notices that a leader's client port is slow on every route, so that no detour helps
// (docs/internals/decisions/0041-degraded-nodes.md). `direct` is the query to that leader, and may be null.
class PortCheck {
 public:
  explicit PortCheck(Host& host) : host_(host) {}

  // Call it every Proxy::kTick_ms. `is_slow` says whether the last question to the leader has been slow.
  void tick(const Link& link, const NodeQuery* direct, bool is_slow);
  // Call it when a race has found no better route. `relay` is the view of the race's relaying node.
  void judge(const RouteRace& race, const NodeQuery* direct, const View& relay);

  // Returns the time that the best route takes while all are slow, and otherwise 0.
  [[nodiscard]] std::uint64_t delay_us() const { return delay_us_; }

 private:
  void hold(std::uint64_t delay_us);

  Host& host_;
  std::uint64_t delay_us_ = 0;
  std::uint64_t held_until_ms_ = 0;  // the delay stands until then, and for as long as the questions stay slow
  std::uint64_t slow_since_ms_ = host_.now_ms();

  std::uint64_t ticked_ms_ = 0;
  std::uint64_t link_timeouts_ = 0;  // at that time
  std::uint32_t series_ = 0;         // the timeouts in short succession, while the leader has answered questions
  std::uint64_t series_began_ms_ = 0;
  std::uint64_t timeout_ms_ = 0;  // when the last one was
};

}  // namespace redraft::proxy
