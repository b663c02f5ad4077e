#include "server/replica/shards/link/shard_routes.h"

#include <algorithm>

#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kRouteIdle_us = 30'000'000;
constexpr std::uint64_t kRouteCheck_us = 100'000;
// A leader that has been silent for longer than its heartbeat interval is probed, and later given up.
constexpr std::uint64_t kRouteQuiet_us = 1'300'000;
constexpr std::uint64_t kRouteSilent_us = 2'500'000;
constexpr std::uint64_t kProbeAgain_us = 30'000;  // after an answer that names no other leader
constexpr std::uint64_t kProbeTimeout_us = 500'000;
constexpr std::uint64_t kMemberTimeout_us = 1'500'000;  // for dialling one member and finding the leader there
constexpr std::uint64_t kNextMember_us = 100'000;       // after a failure

}  // namespace

ShardId ShardRoutes::group_at(const MemberAddress& address) {
  const auto known = std::ranges::find(groups_, address);
  const auto place = static_cast<ShardId>(known - groups_.begin());
  if (known == groups_.end()) groups_.push_back(address);
  return kShardIdMax + 1 + place;
}

std::optional<LinkId> ShardRoutes::link_to(ShardId destination, Lane lane) {
  const auto [found, is_new] = routes_.try_emplace(destination);
  Route& route = found->second;
  route.used_us = now_.monotonic_us;
  if (is_new) wake_at(now_.monotonic_us);
  return route.confirmed ? links_.link(route.dialled, lane) : std::nullopt;
}

std::uint32_t ShardRoutes::level_of(ShardId destination) const {
  const auto route = routes_.find(destination);
  return route == routes_.end() ? 0 : route->second.level;
}

ShardRoutes::Route* ShardRoutes::route_of(std::uint64_t dialled) {
  const auto found = std::ranges::find_if(routes_, [&](const auto& one) { return one.second.dialled == dialled; });
  return found == routes_.end() || dialled == 0 ? nullptr : &found->second;
}

void ShardRoutes::link_up(std::uint64_t dialled) {
  Route* const route = route_of(dialled);
  if (route == nullptr || route->confirmed) return;
  route->probe_us = now_.monotonic_us;
  route->give_up_us = now_.monotonic_us + kMemberTimeout_us;
  wake_at(now_.monotonic_us);
}

void ShardRoutes::link_down(std::uint64_t dialled) {
  Route* const route = route_of(dialled);
  if (route == nullptr) return;
  route->confirmed = false;
  route->give_up_us = std::min(route->give_up_us, now_.monotonic_us + kNextMember_us);
  wake_at(route->give_up_us);
}

void ShardRoutes::status(std::uint64_t dialled, const ShardEnvelope& status) {
  Route* const route = route_of(dialled);
  if (route == nullptr) return;
  if (status.kind == ShardEnvelope::Kind::kWrongShard) return link_down(dialled);
  route->level = status.level;
  if (status.kind == ShardEnvelope::Kind::kLeader) {
    route->term = std::max(route->term, status.term);
    return confirm(*route);
  }
  route->confirmed = false;
  route->probe_us = now_.monotonic_us + kProbeAgain_us;
  wake_at(route->probe_us);
  if (const std::optional<MemberAddress> leader = parse_member_address(status.payload)) dial(*route, *leader);
}

void ShardRoutes::leader_heard(ShardId shard, std::uint64_t term, std::string_view address) {
  const auto found = routes_.find(shard);
  if (found == routes_.end() || term < found->second.term) return;
  Route& route = found->second;
  if (route.confirmed && term == route.term) return confirm(route);
  // Only the first message of a term redirects the route, so that the other members still get their turn if the
  // advertised address cannot be reached from here.
  if (std::exchange(route.term, term) == term) return;
  if (const std::optional<MemberAddress> leader = parse_member_address(address)) dial(route, *leader);
}

void ShardRoutes::confirm(Route& route) {
  route.confirmed = true;
  route.probe_us = now_.monotonic_us + kRouteQuiet_us;
  route.give_up_us = now_.monotonic_us + kRouteSilent_us;
}

void ShardRoutes::dial(Route& route, const MemberAddress& address) {
  if (route.dialled != 0 && route.address == address) return;
  if (route.dialled != 0) links_.drop(route.dialled);
  route.address = address;
  route.dialled = links_.dial(address);
  route.confirmed = false;
  route.give_up_us = now_.monotonic_us + kMemberTimeout_us;
}

std::vector<MemberAddress> ShardRoutes::candidates(ShardId destination) const {
  if (destination > kShardIdMax) return {groups_[destination - kShardIdMax - 1]};
  std::vector<MemberAddress> addresses;
  if (const ShardDescription* const description = map_.find(destination)) {
    for (const ShardDescription::Member& member : description->members) {
      if (const auto address = parse_member_address(member.address)) addresses.push_back(*address);
    }
  }
  return addresses;
}

void ShardRoutes::follow_known_leader(ShardId destination, Route& route) {
  std::optional<MemberAddress> leader;
  if (destination == kOwnGroup) {
    if (group_.leader_known()) leader = group_.leader_address();
  } else if (const ShardDescription* const description = map_.find(destination)) {
    if (route.dialled != 0 && description->version.term <= route.term) return;
    route.term = std::max(route.term, description->version.term);
    leader = parse_member_address(description->find(description->leader)->address);
  }
  if (leader) dial(route, *leader);
}

void ShardRoutes::advance(ShardId destination, Route& route) {
  follow_known_leader(destination, route);
  if (now_.monotonic_us >= route.give_up_us) {
    route.confirmed = false;
    route.give_up_us = now_.monotonic_us + kMemberTimeout_us;
    const std::vector<MemberAddress> addresses = candidates(destination);
    if (!addresses.empty()) dial(route, addresses[route.tries++ % addresses.size()]);
  }
  wake_at(route.give_up_us);
  const std::optional<LinkId> link = links_.link(route.dialled, Lane::kControl);
  if (!link) return;
  if (now_.monotonic_us >= route.probe_us) {
    route.probe_us = now_.monotonic_us + kProbeTimeout_us;
    probe_(*link, destination);
  }
  wake_at(route.probe_us);
}

void ShardRoutes::advance() {
  std::erase_if(routes_, [this](const auto& one) {
    const bool obsolete = map_.has_left(one.first) || now_.monotonic_us >= one.second.used_us + kRouteIdle_us;
    if (obsolete && one.second.dialled != 0) links_.drop(one.second.dialled);
    return obsolete;
  });
  next_step_us_ = routes_.empty() ? ~std::uint64_t{0} : now_.monotonic_us + kRouteCheck_us;
  for (auto& [destination, route] : routes_) advance(destination, route);
}

}  // namespace redraft::replica
