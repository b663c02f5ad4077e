#include "server/proxy/relay/detour.h"

#include <algorithm>

#include "base/planted.h"

namespace redraft::proxy {
namespace {

// These are added in each tick, and a quiet tick takes 1 away. So a race begins after half a second of late replies,
// and also after three separate stalls within two seconds, as on a lossy path.
constexpr std::uint32_t kSuspicionOfNewStall = 33;
constexpr std::uint32_t kSuspicionOfStall = 12;
constexpr std::uint32_t kSuspicionOfSlowQuestion = 6;
constexpr std::uint32_t kSuspicionMax = 80;
constexpr std::uint64_t kRacePause_ms = 2000;
constexpr std::uint64_t kDetourMin_ms = 4000;
constexpr std::uint32_t kDetourDoublingsMax = 7;
constexpr std::uint64_t kForgetDetours_ms = 600'000;
constexpr std::uint64_t kReportDetourAfter_ms = 2000;

const NodeQuery* find_query(const Detour::Queries& queries, const std::string& address) {
  for (const NodeQueries* const some : queries) {
    if (const auto found = some->find(address); found != some->end()) return &found->second;
  }
  return nullptr;
}

}  // namespace

void Detour::tick(Link& link, const Queries& queries, bool is_stalled) {
  const bool was_stalled = std::exchange(is_stalled_, is_stalled);
  link.set_routes(list_routes(queries));
  const bool is_slow = seems_slow(queries, link.route_after(link.route()));
  port_.tick(link, find_query(queries, leader_), is_slow);
  const bool is_open = link.state() == Link::State::kOpen;
  if (!is_open || (race_ && race_->current() != link.route())) {
    race_.reset();
    chosen_.reset();
  }
  if (!is_open) return;
  follow_route(link);
  if (chosen_) {
    if (!upstream_.may_reroute) return;
    link.reroute(std::move(chosen_->route), std::move(chosen_->reason));
    return chosen_.reset();
  }
  if (race_) {
    if (!race_->has_ended()) return race_->tick();
    finish_race(*race_, queries);
    return race_.reset();
  }
  if (is_stalled || is_slow) {
    const std::uint32_t of_stall = was_stalled ? kSuspicionOfStall : kSuspicionOfNewStall;
    suspicion_ = std::min(suspicion_ + (is_stalled ? of_stall : kSuspicionOfSlowQuestion), kSuspicionMax);
  } else if (suspicion_ > 0) {
    --suspicion_;
  }
  if (suspicion_ == kSuspicionMax || !link.route().empty()) start_race(link);
}

void Detour::step() {
  if (race_) race_->step();
}

// The followers that reach the leader can relay. The members of the home shard stand in for those of another shard if
// the proxy knows none. A relay must not hide that the proxy and the leader refuse each other.
std::vector<std::string> Detour::list_routes(const Queries& queries) const {
  const NodeQuery* const direct = find_query(queries, leader_);
  const bool has_failed = direct != nullptr && !direct->failure().reason.empty();
  if (has_failed && direct->failure().kind == Link::Failure::Kind::kRefused) return {""};
  const bool is_home = upstream_.leader && upstream_.leader->address == leader_;
  std::vector<std::string> followers;
  std::vector<std::string> home_members;
  bool knows_shard = false;
  for (const NodeQueries* const some : queries) {
    for (const auto& [address, query] : *some) {
      const std::optional<View>& view = query.view();
      if (!view || !view->relays || address == leader_ || planted::is(planted::Bug::kNoDetour)) continue;
      if (view->is_home) home_members.push_back(address);
      if (!addresses_in(view->live_members).contains(leader_)) continue;
      knows_shard = true;
      if (view->leader) followers.push_back(address);
    }
  }
  std::vector<std::string> routes = is_home || knows_shard ? followers : home_members;
  if (!has_failed || !knows_shard || routes.empty()) routes.insert(routes.begin(), "");
  return routes;
}

bool Detour::seems_slow(const Queries& queries, const std::string& relay) const {
  const NodeQuery* const direct = find_query(queries, leader_);
  const NodeQuery* const other = find_query(queries, relay);
  if (direct == nullptr || other == nullptr || !direct->view() || !other->view()) return false;
  const std::uint64_t relayed_us = other->round_trip_us() + other->view()->leader_round_trip_us;
  return RouteRace::is_clearly_slower(direct->last_round_trip_us(), relayed_us);
}

void Detour::follow_route(const Link& link) {
  const std::uint64_t now_ms = upstream_.host.now_ms();
  if (link.route().empty()) {
    relayed_since_ms_.reset();
    if (std::exchange(description_, {}).empty()) return;
    return upstream_.host.log(LogLevel::kNotice, "The proxy reaches the leader at " + leader_ + " directly again");
  }
  if (!relayed_since_ms_) {
    relayed_since_ms_ = now_ms;
    if (now_ms > return_ms_ + kForgetDetours_ms) recent_detours_ = 0;
    return_ms_ = now_ms + (kDetourMin_ms << std::min(recent_detours_++, kDetourDoublingsMax));
  }
  if (now_ms < *relayed_since_ms_ + kReportDetourAfter_ms) return;
  const std::string text =
      "reaches the leader at " + leader_ + " through the node at " + link.route() + ": " + link.detour_reason();
  if (std::exchange(description_, text) != text) upstream_.host.log(LogLevel::kWarning, "The proxy " + text);
}

// The other routes take turns as the challenger.
void Detour::start_race(const Link& link) {
  if (upstream_.host.now_ms() < next_race_ms_) return;
  challenger_ = link.route_after(challenger_);
  if (challenger_ == link.route()) challenger_ = link.route_after(challenger_);
  if (challenger_ != link.route()) race_.emplace(upstream_.links, leader_, link.route(), challenger_);
}

// A lossy path can also lose the packets that open the race's connection. That race is repeated at once.
void Detour::finish_race(const RouteRace& race, const Queries& queries) {
  const std::uint64_t now_ms = upstream_.host.now_ms();
  const bool is_repeated = race.current().empty() && race.has_current_timed_out();
  if (!is_repeated) suspicion_ = 0;
  const bool is_better = race.is_challenger_better();
  if (race.challenger().empty() ? now_ms >= return_ms_ && (is_better || race.is_challenger_as_good()) : is_better) {
    chosen_ = {race.challenger(), race.measurement()};
    return;
  }
  if (!is_repeated) next_race_ms_ = now_ms + kRacePause_ms;
  const NodeQuery* const relay = find_query(queries, race.relay());
  if (relay == nullptr || !relay->view() || !relay->view()->leader) return;
  if (relay->view()->leader->address == leader_) port_.judge(race, find_query(queries, leader_), *relay->view());
}

}  // namespace redraft::proxy
