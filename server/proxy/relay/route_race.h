#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/proxy/link/links.h"

namespace redraft::proxy {

// Compares two routes to one leader, with pings that are sent on both at the same moment. A busy leader delays both
// alike, so only a difference between the routes decides. Routes are named as in Link.
class RouteRace {
 public:
  // `leader` must outlive this object.
  RouteRace(Links& links, const std::string& leader, const std::string& current, const std::string& challenger)
      : host_(links.host()), current_(links, leader, current), challenger_(links, leader, challenger) {}

  // Call it every Proxy::kTick_ms.
  void tick();
  // Call it in each event loop iteration, outside the sockets' callbacks.
  void step();

  [[nodiscard]] const std::string& current() const { return current_.route; }
  [[nodiscard]] const std::string& challenger() const { return challenger_.route; }
  [[nodiscard]] bool has_ended() const;
  [[nodiscard]] bool is_challenger_better() const;
  [[nodiscard]] bool is_challenger_as_good() const;
  // Describes the last ping that the current route has lost.
  [[nodiscard]] const std::string& measurement() const { return measurement_; }

 private:
  struct Runner final : multiplex::ByteStream::Owner {
    Runner(Links& links, const std::string& leader, std::string via);
    void on_data(std::string_view bytes) override;
    void on_end(multiplex::End) override { has_failed = true; }
    void on_written() override {}
    void step();

    Host& host;
    const std::string route;
    Opening opening;
    std::unique_ptr<multiplex::Socket> socket;
    std::string output;
    std::optional<std::uint64_t> answered_us;
    std::uint32_t losses = 0;
    std::uint64_t lost_us = 0;  // by which the other route was faster in those pings
    bool has_failed = false;
  };

  void judge(std::uint64_t current_us, std::uint64_t challenger_us);

  Host& host_;
  const std::uint64_t began_ms_ = host_.now_ms();
  Runner current_;
  Runner challenger_;
  std::optional<std::uint64_t> sent_us_;  // of the pings in flight
  std::uint32_t pings_left_ = 0;          // until the next tick
  std::uint32_t pings_ = 0;               // that both routes have answered
  std::string measurement_;
};

}  // namespace redraft::proxy
