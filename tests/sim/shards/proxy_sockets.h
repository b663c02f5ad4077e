#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "server/proxy/host.h"
#include "tests/sim/node.h"

namespace redraft::sim::shards {

// The connections from one machine's proxy port to nodes. A cut between two machines holds their bytes back. Owners are
// called from the schedule, never from inside a call of this class.
class ProxySockets final : private ClientEnd {
 public:
  // `own` is null for a standalone proxy. `runs` returns false while the proxy's process is stopped or dead. `end_turn`
  // is called after owners were.
  ProxySockets(Node* own, Schedule& schedule, const Network& network, std::uint64_t seed, std::function<bool()> runs,
               std::function<void()> end_turn)
      : own_(own),
        schedule_(schedule),
        network_(network),
        random_(seed),
        runs_(std::move(runs)),
        end_turn_(std::move(end_turn)) {}

  // The socket can be written to at once. A connection to this machine's own node uses the internal socket.
  [[nodiscard]] std::unique_ptr<multiplex::Socket> open(Node& node);
  [[nodiscard]] std::unique_ptr<proxy::Host::Attempt> connect(Node& node, proxy::Host::Connected connected);

  // The nodes of a shard are in different zones.
  [[nodiscard]] static std::uint64_t zone_of(const Node& node) { return node.id() % 3; }
  // Delays the bytes to and from the nodes of other zones. Call it before the first connection.
  void set_zone(std::uint64_t zone, std::uint64_t delay_us) {
    zone_ = zone;
    zone_delay_us_ = delay_us;
  }

  // ---- Faults of the present connections to other machines
  void stall(std::uint64_t duration_us);
  // The proxy sees the reset at once. The node gets a part of the bytes in flight and then the reset, after the delay.
  void reset(std::uint64_t delay_us);
  // If this is set, cuts affect only the peer ports.
  bool ignores_cuts = false;
  // A standalone proxy is on no machine of the network, so only this cuts it off from a node.
  std::set<const Node*> unreachable;
  // A fault of the path to a node. It affects both directions, and later connections too.
  struct PathFault {
    std::uint64_t delay_us = 0;
    std::uint64_t loss_percent = 0;
    std::size_t size_max = SIZE_MAX;  // a longer write stalls its connection, as with a wrong MTU
  };
  std::map<const Node*, PathFault> faults;

 private:
  class Handle;
  class Connecting;

  enum Direction : std::uint8_t { kToNode, kToProxy };
  struct Wire {
    Node* node = nullptr;
    Handle* handle = nullptr;  // null once the proxy has closed or lost the socket
    std::uint64_t number = 0;  // at the node; 0 until it has accepted the connection
    std::string outgoing = {};
    std::string incoming = {};
    std::uint64_t stalled_until_us = 0;
    std::uint64_t crossing = 0;  // the proxy's writes that are on their way to another zone
    bool was_reset = false;
    std::array<std::uint64_t, 2> last_arrival_us = {};  // by Direction
    bool has_oversize = false;
    bool heartbeats_are_paused = false;
    bool ended = false;
    bool scheduled = false;
  };

  void on_bytes(std::uint64_t token, std::string_view bytes) override;
  void on_closed(std::uint64_t token) override;
  // Runs `arrive` on the wire after the delay between the zones and that of a fault, if there is one.
  void cross_zones(std::uint64_t id, Direction direction, std::size_t size, std::function<void(Wire&)> arrive);
  void send(std::uint64_t id, std::string_view bytes);
  void send_heartbeat_later(std::uint64_t id);
  void transfer_later(std::uint64_t id, std::uint64_t delay_us);
  void transfer(std::uint64_t id);
  void deliver(Wire& wire);

  Node* const own_;
  Schedule& schedule_;
  const Network& network_;
  Random random_;
  std::function<bool()> runs_;
  std::function<void()> end_turn_;
  std::map<std::uint64_t, Wire> wires_;
  std::uint64_t last_id_ = 0;
  std::uint64_t zone_ = 0;
  std::uint64_t zone_delay_us_ = 0;
};

}  // namespace redraft::sim::shards
