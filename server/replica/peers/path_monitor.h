#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/round_trips.h"
#include "server/replica/peers/link_table.h"

namespace redraft::replica {

// The network between two nodes during one second.
struct PathQuality {
  // Smaller figures than these are normal.
  static constexpr std::uint64_t kDelayMin_us = 2000;
  static constexpr std::uint64_t kLossMin_ppm = 5000;

  std::uint64_t delay_us = 0;  // by which even the shortest round trip was longer than the distance explains
  std::uint64_t loss_ppm = 0;  // of the TCP segments, in the worse direction
};

// Measures the paths to the other members (docs/internals/decisions/0041-degraded-nodes.md). The status frames give one
// round trip a second. Probes give many more, but are sent only while some path looks bad.
class PathMonitor {
 public:
  PathMonitor(Host& host, LinkTable& table) : host_(host), table_(table) {}

  // Call it ten times a second.
  void probe(std::uint64_t now_us);
  void receive_probe(const PeerLink& link, std::string_view body);
  void note_round_trip(std::uint64_t node, std::uint64_t round_trip_us, std::uint64_t now_us);
  // Call it once a second. Returns the bytes that all links have carried since the last call.
  std::uint64_t measure(std::uint64_t now_us);

  [[nodiscard]] PathQuality quality(std::uint64_t node) const;
  // Adds this end's figures to a status for that node.
  void add_to(PeerStatus& status, std::uint64_t node) const;

 private:
  static constexpr std::uint64_t kBaselinePeriod_us = 12 * 3'600'000'000;

  struct Path {
    std::string address;                       // another address has another distance
    RoundTrips baseline{kBaselinePeriod_us};   // a delay that outlasts two periods counts as distance
    std::optional<std::uint64_t> shortest_us;  // since the last measurement
    std::uint64_t sent_loss_ppm = 0;
    PathQuality quality;
  };

  void send_probe(std::uint64_t node, std::uint64_t sent_us, std::uint8_t replies_left);

  Host& host_;
  LinkTable& table_;
  std::map<std::uint64_t, Path> paths_;             // by node id
  std::map<std::uint64_t, LinkCounters> counters_;  // by link id, at the last measurement
  std::uint64_t probes_until_us_ = 0;
};

}  // namespace redraft::replica
