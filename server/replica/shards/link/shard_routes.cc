#include "server/replica/shards/link/shard_routes.h"

#include <algorithm>

#include "base/planted.h"
#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kRouteIdle_us = 30'000'000;
constexpr std::uint64_t kRouteCheck_us = 100'000;
// Only the answer to a probe confirms a path. Other messages from a leader do not prove that it hears this node.
constexpr std::uint64_t kProbeInterval_us = 1'000'000;
constexpr std::uint64_t kProbeAgain_us = 30'000;  // after an answer that names no other leader
constexpr std::uint64_t kProbeTimeout_us = 500'000;
constexpr std::uint64_t kMemberTimeout_us = 1'500'000;  // for dialling one member and finding the leader there
constexpr std::uint64_t kNextMember_us = 100'000;       // after a failure
constexpr std::uint64_t kRelayLinger_us = 20'000'000;   // longer than any call waits for its response
constexpr std::uint64_t kLastingRelay_us = 2'000'000;
constexpr std::size_t kRelayingLeadersMax = 2;

}  // namespace

ShardId ShardRoutes::group_at(const MemberAddress& address) {
  const auto known = std::ranges::find(groups_, address);
  const auto place = static_cast<ShardId>(known - groups_.begin());
  if (known == groups_.end()) groups_.push_back(address);
  return kShardIdMax + 1 + place;
}

ShardRoutes::Route& ShardRoutes::use(ShardId destination) {
  const auto [found, is_new] = routes_.try_emplace(destination);
  found->second.used_us = now_.monotonic_us;
  if (is_new) {
    doubt(found->second.direct);
    wake_at(now_.monotonic_us);
  }
  return found->second;
}

std::optional<ShardRoutes::Hop> ShardRoutes::link_to(ShardId destination, Lane lane) {
  Route& route = use(destination);
  route.may_relay_until_us = now_.monotonic_us + kRouteIdle_us;
  const bool is_relay = !answers(route.direct) && route.relay.confirmed;
  const Path& path = is_relay ? route.relay : route.direct;
  const std::optional<LinkId> link = path.confirmed ? links_.link(path.dialled, lane) : std::nullopt;
  return link ? std::optional(Hop{*link, is_relay}) : std::nullopt;
}

std::optional<LinkId> ShardRoutes::direct_link_to(ShardId destination, Lane lane) {
  const Path& path = use(destination).direct;
  return answers(path) ? links_.link(path.dialled, lane) : std::nullopt;
}

bool ShardRoutes::is_late(const Path& path) const {
  return path.asked_us && now_.monotonic_us >= *path.asked_us + kProbeTimeout_us;
}

bool ShardRoutes::reaches(ShardId destination) const {
  const auto route = routes_.find(destination);
  return route != routes_.end() && (answers(route->second.direct) || answers(route->second.relay));
}

ShardId ShardRoutes::shard_behind_follower() const {
  for (const auto& [destination, route] : routes_) {
    const bool lasts = route.relayed_since_us && now_.monotonic_us >= *route.relayed_since_us + kLastingRelay_us;
    if (lasts && std::ranges::count(relaying_followers(destination), route.relay.address) != 0) return destination;
  }
  return store::kNoShard;
}

std::uint32_t ShardRoutes::level_of(ShardId destination) const {
  const auto route = routes_.find(destination);
  return route == routes_.end() ? 0 : route->second.level;
}

std::pair<ShardRoutes::Route*, ShardRoutes::Path*> ShardRoutes::path_of(std::uint64_t dialled) {
  if (dialled == 0) return {};
  for (auto& [destination, route] : routes_) {
    if (route.direct.dialled == dialled) return {&route, &route.direct};
    if (route.relay.dialled == dialled) return {&route, &route.relay};
  }
  return {};
}

std::optional<ShardRoutes::Target> ShardRoutes::target_of(std::uint64_t dialled) const {
  if (dialled == 0) return std::nullopt;
  for (const auto& [destination, route] : routes_) {
    if (route.direct.dialled == dialled) return Target{destination, route.direct.address, false};
    if (route.relay.dialled == dialled) return Target{destination, route.relay.address, true};
  }
  return std::nullopt;
}

void ShardRoutes::link_up(std::uint64_t dialled) {
  Path* const path = path_of(dialled).second;
  if (path == nullptr || path->confirmed) return;
  path->probe_us = now_.monotonic_us;
  path->give_up_us = now_.monotonic_us + kMemberTimeout_us;
  wake_at(now_.monotonic_us);
}

void ShardRoutes::link_down(std::uint64_t dialled) {
  Path* const path = path_of(dialled).second;
  if (path == nullptr) return;
  doubt(*path);
  path->give_up_us = std::min(path->give_up_us, now_.monotonic_us + kNextMember_us);
  wake_at(path->give_up_us);
}

void ShardRoutes::status(std::uint64_t dialled, const ShardEnvelope& status) {
  const auto [route, path] = path_of(dialled);
  if (route == nullptr) return;
  const bool is_direct = path == &route->direct;
  if (is_direct && status.level != 0) route->level = status.level;
  if (status.kind == ShardEnvelope::Kind::kWrongShard) return link_down(dialled);
  if (status.kind == ShardEnvelope::Kind::kLeader) {
    if (is_direct) route->term = std::max(route->term, status.term);
    return confirm(*path);
  }
  doubt(*path);
  path->probe_us = now_.monotonic_us + (is_direct ? kProbeAgain_us : kRouteCheck_us);
  wake_at(path->probe_us);
  const std::optional<MemberAddress> leader = parse_member_address(status.payload);
  if (leader && is_direct) dial(*path, *leader);
}

// Only the first message of a term redirects the route, so that the other members still get their turn if the
// advertised address cannot be reached from here.
void ShardRoutes::leader_heard(ShardId shard, std::uint64_t term, std::string_view address) {
  const auto found = routes_.find(shard);
  if (found == routes_.end() || term <= found->second.term) return;
  found->second.term = term;
  if (const std::optional<MemberAddress> leader = parse_member_address(address)) dial(found->second.direct, *leader);
}

void ShardRoutes::confirm(Path& path) const {
  path.confirmed = true;
  path.asked_us.reset();
  path.probe_us = now_.monotonic_us + kProbeInterval_us;
  path.give_up_us = ~std::uint64_t{0};
}

void ShardRoutes::doubt(Path& path) const {
  path.confirmed = false;
  if (!path.asked_us) path.asked_us = now_.monotonic_us;
  path.give_up_us = std::min(path.give_up_us, now_.monotonic_us + kMemberTimeout_us);
}

void ShardRoutes::dial(Path& path, const MemberAddress& address) {
  if (path.dialled != 0 && path.address == address) return;
  if (path.dialled != 0) links_.drop(path.dialled);
  path.address = address;
  path.dialled = links_.dial(address);
  doubt(path);
  path.give_up_us = now_.monotonic_us + kMemberTimeout_us;
}

void ShardRoutes::close(Path& path) {
  if (path.dialled != 0) links_.drop(path.dialled);
  path = {};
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

// Returns the followers of the destination, and then the other members of this shard.
std::vector<MemberAddress> ShardRoutes::relaying_followers(ShardId destination) const {
  std::vector<MemberAddress> addresses;
  const auto add = [&addresses](std::string_view text) {
    if (const std::optional<MemberAddress> address = parse_member_address(text)) addresses.push_back(*address);
  };
  if (const ShardDescription* const description = map_.find(destination)) {
    for (const ShardDescription::Member& member : description->members) {
      if (member.node != description->leader) add(member.address);
    }
  }
  if (group_.raft() != nullptr) {
    for (const raft::Member& member : group_.raft()->configuration().members()) {
      if (member.id != group_.raft()->id()) add(member.address);
    }
  }
  return addresses;
}

// A few leaders of third shards come last. They help if the two shards have no followers, or are cut apart entirely.
std::vector<MemberAddress> ShardRoutes::relay_candidates(ShardId destination) const {
  std::vector<MemberAddress> addresses = relaying_followers(destination);
  const std::size_t count_max = addresses.size() + kRelayingLeadersMax;
  for (const auto& [shard, description] : map_.others()) {
    if (addresses.size() == count_max) break;
    const auto route = routes_.find(shard);
    if (route == routes_.end() || shard == destination) continue;
    if (answers(route->second.direct)) addresses.push_back(route->second.direct.address);
  }
  return addresses;
}

void ShardRoutes::follow_known_leader(ShardId destination, Route& route) {
  std::optional<MemberAddress> leader;
  if (destination == kOwnGroup) {
    if (group_.leader_known()) leader = group_.leader_address();
  } else if (const ShardDescription* const description = map_.find(destination)) {
    if (route.direct.dialled != 0 && description->version.term <= route.term) return;
    route.term = std::max(route.term, description->version.term);
    leader = parse_member_address(description->find(description->leader)->address);
  }
  if (leader) dial(route.direct, *leader);
}

void ShardRoutes::advance(ShardId destination, Path& path, bool is_relay) {
  if (now_.monotonic_us >= path.give_up_us) {
    doubt(path);
    path.give_up_us = now_.monotonic_us + kMemberTimeout_us;
    const std::vector<MemberAddress> addresses = is_relay ? relay_candidates(destination) : candidates(destination);
    if (!addresses.empty()) dial(path, addresses[path.tries++ % addresses.size()]);
  }
  wake_at(path.give_up_us);
  const std::optional<LinkId> link = links_.link(path.dialled, Lane::kControl);
  if (!link) return;
  if (now_.monotonic_us >= path.probe_us) {
    path.probe_us = now_.monotonic_us + kProbeTimeout_us;
    path.give_up_us = std::min(path.give_up_us, now_.monotonic_us + kMemberTimeout_us);
    if (!path.asked_us) path.asked_us = now_.monotonic_us;
    probe_({*link, is_relay}, destination);
  }
  wake_at(path.probe_us);
}

void ShardRoutes::advance_relay(ShardId destination, Route& route) {
  const bool is_needed = is_late(route.direct) && now_.monotonic_us < route.may_relay_until_us &&
                         map_.find(destination) != nullptr && !planted::is(planted::Bug::kNoRelayBetweenLeaders);
  if (!is_needed || !route.relay.confirmed) {
    route.relayed_since_us.reset();
  } else {
    route.keep_relay_until_us = now_.monotonic_us + kRelayLinger_us;
    if (!route.relayed_since_us) route.relayed_since_us = now_.monotonic_us;
  }
  const bool lingers = route.relay.confirmed && now_.monotonic_us < route.keep_relay_until_us;
  is_needed || lingers ? advance(destination, route.relay, true) : close(route.relay);
}

void ShardRoutes::advance() {
  for (auto next = routes_.begin(); next != routes_.end();) {
    auto& [destination, route] = *next;
    const bool obsolete = map_.has_left(destination) || now_.monotonic_us >= route.used_us + kRouteIdle_us;
    if (obsolete) {
      close(route.direct);
      close(route.relay);
    }
    next = obsolete ? routes_.erase(next) : std::next(next);
  }
  next_step_us_ = routes_.empty() ? ~std::uint64_t{0} : now_.monotonic_us + kRouteCheck_us;
  for (auto& [destination, route] : routes_) {
    follow_known_leader(destination, route);
    advance(destination, route.direct, false);
    advance_relay(destination, route);
  }
}

}  // namespace redraft::replica
