#include "server/proxy/relay/route_race.h"

#include <algorithm>
#include <utility>

namespace redraft::proxy {
namespace {

constexpr std::uint32_t kPingsPerTick = 5;
constexpr std::uint64_t kRaceMin_ms = 3000;
constexpr std::uint64_t kRaceMax_ms = 10'000;
constexpr std::uint64_t kOpeningTimeout_ms = 1000;  // a connection that fails sooner was refused
constexpr std::uint32_t kLossesMin = 4;
constexpr std::uint32_t kPingsMin = 10;
constexpr std::uint64_t kPingStuck_us = 300'000;
constexpr std::uint64_t kStall_us = 150'000;  // TCP retransmits a lone packet after 200 ms
constexpr std::uint32_t kStallsMin = 3;       // on each route
// The control must pass so many pings without a stall that a route would have had kControlStalls. A few early stalls
// overstate the rate of loss, so there is a minimum too.
constexpr std::uint64_t kControlStalls = 10;
constexpr std::uint64_t kControlPingsMin = 300;

}  // namespace

RouteRace::RouteRace(Links& links, const std::string& leader, const std::string& current, const std::string& challenger)
    : host_(links.host()),
      current_(links, leader, current),
      challenger_(links, leader, challenger),
      control_(links, relay(), "") {}

bool RouteRace::is_clearly_slower(std::uint64_t one_us, std::uint64_t other_us) {
  constexpr std::uint64_t kMargin_us = 2000;
  return one_us > 2 * other_us + kMargin_us;
}

RouteRace::Runner::Runner(Links& links, const std::string& address, std::string via)
    : host(links.host()),
      route(std::move(via)),
      opening(host, links.credentials(), route, address, links.credentials().proof_for_any_node(),
              protocol::WatchCluster{}) {}

// A leader in a long script answers -BUSY, at intervals that favour one connection or the other.
void RouteRace::Runner::on_data(std::string_view bytes) {
  if (bytes.starts_with('-')) has_failed = true;
  if (!bytes.ends_with('\n') || !sent_us) return;
  ++answers;
  last_us = host.now_us() - *std::exchange(sent_us, std::nullopt);
  shortest_us = std::min(shortest_us, last_us);
  longest_us = std::max(longest_us, last_us);
  total_us += last_us;
}

void RouteRace::Runner::step() {
  if (socket != nullptr) return socket->write(output);
  has_failed = opening.step() == Opening::State::kFailed;
  if (opening.state() != Opening::State::kProven) return;
  socket = opening.take_socket();
  socket->set_owner(*this);
}

void RouteRace::Runner::ping() {
  sent_us = host.now_us();
  output = protocol::encode(protocol::Ping{});
}

void RouteRace::Runner::forget_answers() {
  answers = longest_us = total_us = 0;
  shortest_us = UINT64_MAX;
}

bool RouteRace::Runner::has_stalled() const {
  return answers > 0 && longest_us > shortest_us + kStall_us;
}

// The control opens first. Its answers from before those of the routes do not count, because a fault of the proxy's own
// network may begin in between.
void RouteRace::tick() {
  pings_left_ = kPingsPerTick;
  if (pings_ == 0) control_.forget_answers();
}

void RouteRace::step() {
  if (current_.answers > pings_ && challenger_.answers > pings_) judge();
  if (pings_left_ > 0 && current_.is_ready() && challenger_.is_ready()) {
    --pings_left_;
    current_.ping();
    challenger_.ping();
  }
  const bool needs_control = control_.answers < kPingsMin || (do_both_stall() && !is_leader_lossy());
  if (needs_control && control_.is_ready() && !control_.has_stalled()) control_.ping();
  for (Runner* const runner : {&current_, &challenger_, &control_}) runner->step();
}

void RouteRace::judge() {
  if (++pings_ == 1) control_.forget_answers();
  Runner& loser = current_.last_us > challenger_.last_us ? current_ : challenger_;
  const std::uint64_t winner_us = std::min(current_.last_us, challenger_.last_us);
  if (loser.last_us > winner_us + kStall_us) ++loser.stalls;
  if (!is_clearly_slower(loser.last_us, winner_us)) return;
  ++loser.losses;
  loser.lost_us += loser.last_us - winner_us;
  if (&loser != &current_) return;
  measurement_ = "a direct round trip took " + std::to_string(loser.last_us / 1000) + " ms and a relayed one " +
                 std::to_string(winner_us / 1000) + " ms";
}

bool RouteRace::do_both_stall() const {
  return std::min(current_.stalls, challenger_.stalls) >= kStallsMin;
}

bool RouteRace::is_leader_lossy() const {
  return do_both_stall() && !control_.has_stalled() && control_.answers >= kControlPingsMin &&
         control_.answers * (current_.stalls + challenger_.stalls) >= 2 * kControlStalls * pings_;
}

// The lost time decides, because a relay on a busy machine often loses by a little, and a lossy path rarely but by
// much.
bool RouteRace::is_challenger_better() const {
  return !current_.has_failed && !challenger_.has_failed && current_.losses >= kLossesMin * (1 + challenger_.stalls) &&
         current_.lost_us >= 3 * challenger_.lost_us;
}

bool RouteRace::is_challenger_as_good() const {
  const bool is_stuck = challenger_.sent_us && host_.now_us() > *challenger_.sent_us + kPingStuck_us;
  return !challenger_.has_failed && !is_stuck && pings_ >= kPingsMin && challenger_.losses == 0;
}

// A race lasts longer while the current route is behind or stalls, because a lossy path loses only a few pings.
bool RouteRace::has_ended() const {
  if (current_.has_failed || challenger_.has_failed || is_challenger_better() || is_leader_lossy()) return true;
  const bool is_undecided =
      current_.lost_us > challenger_.lost_us || current_.stalls > 0 || (pings_ == 0 && challenger_.socket != nullptr);
  return host_.now_ms() >= began_ms_ + (is_undecided ? kRaceMax_ms : kRaceMin_ms);
}

bool RouteRace::has_current_timed_out() const {
  return current_.has_failed && current_.socket == nullptr && host_.now_ms() >= began_ms_ + kOpeningTimeout_ms;
}

std::optional<std::uint64_t> RouteRace::shortest_us() const {
  return pings_ == 0 ? std::nullopt : std::optional(std::min(current_.shortest_us, challenger_.shortest_us));
}

std::optional<std::uint64_t> RouteRace::control_us() const {
  return control_.answers == 0 ? std::nullopt : std::optional(control_.shortest_us);
}

std::uint64_t RouteRace::mean_us() const {
  return std::min(current_.total_us, challenger_.total_us) / std::max<std::uint64_t>(pings_, 1);
}

}  // namespace redraft::proxy
