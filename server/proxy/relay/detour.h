#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/proxy/relay/port_check.h"
#include "server/proxy/relay/route_race.h"
#include "server/proxy/upstream.h"
#include "server/proxy/watch/node_query.h"

namespace redraft::proxy {

// Chooses the route of a standalone proxy's link to one leader (docs/internals/decisions/0041-degraded-nodes.md). The
// link tries the next route by itself when it fails. This class lists the routes, leaves a slow one, and returns to the
// direct one.
class Detour {
 public:
  // The queries to the members of the home shard, and to those of the other shards.
  using Queries = std::array<const NodeQueries*, 2>;

  Detour(Upstream& upstream, std::string leader) : upstream_(upstream), leader_(std::move(leader)) {}

  // Call it every Proxy::kTick_ms. `is_stalled` says whether a client's reply is late.
  void tick(Link& link, const Queries& queries, bool is_stalled);
  // Call it in each event loop iteration, outside the sockets' callbacks.
  void step();

  // Returns true while a better route waits for Upstream::may_reroute.
  [[nodiscard]] bool wants_reroute() const { return chosen_.has_value(); }
  // Returns a phrase to follow "the proxy" if the link has been relayed for a while, and otherwise an empty string.
  [[nodiscard]] const std::string& description() const { return description_; }
  [[nodiscard]] const PortCheck& port() const { return port_; }

 private:
  struct Choice {
    std::string route;
    std::string reason;
  };

  [[nodiscard]] std::vector<std::string> list_routes(const Queries& queries) const;
  [[nodiscard]] bool seems_slow(const Queries& queries, const std::string& relay) const;
  void follow_route(const Link& link);
  void start_race(const Link& link);
  void finish_race(const RouteRace& race, const Queries& queries);

  Upstream& upstream_;
  const std::string leader_;
  std::uint32_t suspicion_ = 0;  // grows while the direct route seems slow
  bool is_stalled_ = false;      // at the last tick
  std::optional<RouteRace> race_;
  std::uint64_t next_race_ms_ = 0;
  std::string challenger_;  // of the last race
  std::optional<Choice> chosen_;
  std::optional<std::uint64_t> relayed_since_ms_;
  std::uint64_t return_ms_ = 0;       // the link does not return to the direct route before this time
  std::uint32_t recent_detours_ = 0;  // each one doubles that wait
  std::string description_;
  PortCheck port_{upstream_.host};
};

}  // namespace redraft::proxy
