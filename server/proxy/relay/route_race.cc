#include "server/proxy/relay/route_race.h"

#include <utility>

namespace redraft::proxy {
namespace {

constexpr std::uint32_t kPingsPerTick = 5;
constexpr std::uint64_t kRaceMin_ms = 3000;
constexpr std::uint64_t kRaceMax_ms = 10'000;
constexpr std::uint32_t kLossesMin = 4;
constexpr std::uint32_t kPingsMin = 10;
constexpr std::uint64_t kPingStuck_us = 300'000;

bool is_clearly_slower(std::uint64_t one_us, std::uint64_t other_us) {
  constexpr std::uint64_t kMargin_us = 2000;
  return one_us > 2 * other_us + kMargin_us;
}

}  // namespace

RouteRace::Runner::Runner(Links& links, const std::string& leader, std::string via)
    : host(links.host()),
      route(std::move(via)),
      opening(host, links.credentials(), route, leader, links.credentials().proof_for_any_node(),
              protocol::WatchCluster{}) {}

// A leader in a long script answers -BUSY, at intervals that favour one connection or the other.
void RouteRace::Runner::on_data(std::string_view bytes) {
  if (bytes.starts_with('-')) has_failed = true;
  if (bytes.ends_with('\n')) answered_us = host.now_us();
}

void RouteRace::Runner::step() {
  if (socket != nullptr) return socket->write(output);
  has_failed = opening.step() == Opening::State::kFailed;
  if (opening.state() != Opening::State::kProven) return;
  socket = opening.take_socket();
  socket->set_owner(*this);
}

void RouteRace::tick() {
  pings_left_ = kPingsPerTick;
}

void RouteRace::step() {
  if (sent_us_ && current_.answered_us && challenger_.answered_us) {
    judge(*current_.answered_us - *sent_us_, *challenger_.answered_us - *sent_us_);
    sent_us_.reset();
  }
  if (!sent_us_ && pings_left_ > 0 && current_.socket != nullptr && challenger_.socket != nullptr) {
    --pings_left_;
    sent_us_ = host_.now_us();
    current_.answered_us = challenger_.answered_us = std::nullopt;
    current_.output = challenger_.output = protocol::encode(protocol::Ping{});
  }
  current_.step();
  challenger_.step();
}

void RouteRace::judge(std::uint64_t current_us, std::uint64_t challenger_us) {
  ++pings_;
  if (is_clearly_slower(challenger_us, current_us)) {
    ++challenger_.losses;
    challenger_.lost_us += challenger_us - current_us;
  }
  if (!is_clearly_slower(current_us, challenger_us)) return;
  ++current_.losses;
  current_.lost_us += current_us - challenger_us;
  measurement_ = "a direct round trip took " + std::to_string(current_us / 1000) + " ms and a relayed one " +
                 std::to_string(challenger_us / 1000) + " ms";
}

// The lost time decides, because a relay on a busy machine often loses by a little, and a lossy path rarely but by
// much.
bool RouteRace::is_challenger_better() const {
  return !current_.has_failed && !challenger_.has_failed && current_.losses >= kLossesMin &&
         current_.lost_us >= 3 * challenger_.lost_us;
}

bool RouteRace::is_challenger_as_good() const {
  const bool is_stuck = sent_us_ && !challenger_.answered_us && host_.now_us() > *sent_us_ + kPingStuck_us;
  return !challenger_.has_failed && !is_stuck && pings_ >= kPingsMin && challenger_.losses == 0;
}

// A race lasts longer while the current route is behind, because a lossy path loses only a few pings.
bool RouteRace::has_ended() const {
  if (current_.has_failed || challenger_.has_failed || is_challenger_better()) return true;
  const bool is_undecided = current_.lost_us > challenger_.lost_us || (pings_ == 0 && challenger_.socket != nullptr);
  return host_.now_ms() >= began_ms_ + (is_undecided ? kRaceMax_ms : kRaceMin_ms);
}

}  // namespace redraft::proxy
