#include "server/proxy/watch/near_follower.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

namespace redraft::proxy {
namespace {

// Below this gain, the messages for a mark cost more CPU time than they save.
constexpr std::uint64_t kGainMin_us = 500;

bool is_worth_marks(const NodeQuery& follower, std::uint64_t leader_round_trip_us) {
  const std::uint64_t round_trip_us = follower.round_trip_us();
  return follower.view() && follower.view()->confirms_marks &&
         leader_round_trip_us >= round_trip_us + std::max(round_trip_us, kGainMin_us);
}

}  // namespace

NodeQuery* find_near_member(const Link& link, NodeQueries& queries) {
  const auto leader = queries.find(link.address());
  if (leader == queries.end() || !leader->second.view()) return nullptr;
  NodeQuery* nearest = nullptr;
  for (const std::string& address : addresses_in(leader->second.view()->live_members)) {
    const auto member = queries.find(address);
    if (member == queries.end() || !is_worth_marks(member->second, leader->second.round_trip_us())) continue;
    if (nearest == nullptr || member->second.round_trip_us() < nearest->round_trip_us()) nearest = &member->second;
  }
  return nearest;
}

NodeQuery* find_own_follower(const Link& link, NodeQueries& queries) {
  const auto own = queries.find("");
  if (own == queries.end()) return nullptr;
  const std::optional<View>& view = own->second.view();
  if (!view || !view->leader || view->leader->address != link.address()) return nullptr;
  return is_worth_marks(own->second, view->leader_round_trip_us) ? &own->second : nullptr;
}

}  // namespace redraft::proxy
