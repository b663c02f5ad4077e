#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/proxy/link/links.h"

namespace redraft::proxy {

// Compares two routes to one leader, with pings that are sent on both at the same moment. A busy leader delays both
// alike, so only a difference between the routes decides. Routes are named as in Link. A third connection, the control,
// pings the relaying node itself, to tell a fault at the leader from one of the proxy's own network.
class RouteRace {
 public:
  // `leader` must outlive this object.
  RouteRace(Links& links, const std::string& leader, const std::string& current, const std::string& challenger);

  [[nodiscard]] static bool is_clearly_slower(std::uint64_t one_us, std::uint64_t other_us);

  // Call it every Proxy::kTick_ms.
  void tick();
  // Call it in each event loop iteration, outside the sockets' callbacks.
  void step();

  [[nodiscard]] const std::string& current() const { return current_.route; }
  [[nodiscard]] const std::string& challenger() const { return challenger_.route; }
  [[nodiscard]] const std::string& relay() const { return current().empty() ? challenger() : current(); }
  [[nodiscard]] bool has_ended() const;
  // Returns true if the connection on the current route has not opened in time.
  [[nodiscard]] bool has_current_timed_out() const;
  [[nodiscard]] bool is_challenger_better() const;
  [[nodiscard]] bool is_challenger_as_good() const;
  // Returns true if both routes lose packets, although the path to the relaying node does not.
  [[nodiscard]] bool is_leader_lossy() const;
  // Describes the last ping that the current route has lost.
  [[nodiscard]] const std::string& measurement() const { return measurement_; }
  // These return round trips of the better route. The shortest is unset until both routes have answered a ping.
  [[nodiscard]] std::optional<std::uint64_t> shortest_us() const;
  [[nodiscard]] std::uint64_t mean_us() const;
  // Returns the shortest round trip to the relaying node, if it has answered.
  [[nodiscard]] std::optional<std::uint64_t> control_us() const;

 private:
  // A connection that carries one ping at a time.
  struct Runner final : multiplex::ByteStream::Owner {
    Runner(Links& links, const std::string& address, std::string via);
    void on_data(std::string_view bytes) override;
    void on_end(multiplex::End) override { has_failed = true; }
    void on_written() override {}
    void step();
    void ping();
    void forget_answers();
    [[nodiscard]] bool is_ready() const { return socket != nullptr && !sent_us && !has_failed; }
    [[nodiscard]] bool has_stalled() const;

    Host& host;
    const std::string route;
    Opening opening;
    std::unique_ptr<multiplex::Socket> socket;
    std::string output;
    bool has_failed = false;

    std::optional<std::uint64_t> sent_us;  // of the ping in flight
    std::uint64_t answers = 0;
    std::uint64_t last_us = 0;
    std::uint64_t shortest_us = UINT64_MAX;
    std::uint64_t longest_us = 0;
    std::uint64_t total_us = 0;

    std::uint32_t losses = 0;   // pings in which the other route was clearly faster
    std::uint64_t lost_us = 0;  // by which it was faster in those
    std::uint32_t stalls = 0;   // the losses that took as long as a retransmission
  };

  void judge();
  [[nodiscard]] bool do_both_stall() const;

  Host& host_;
  const std::uint64_t began_ms_ = host_.now_ms();
  Runner current_;
  Runner challenger_;
  Runner control_;
  std::uint32_t pings_left_ = 0;  // until the next tick
  std::uint64_t pings_ = 0;       // that both routes have answered
  std::string measurement_;
};

}  // namespace redraft::proxy
