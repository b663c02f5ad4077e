#include "server/replica/shards/map/control_plane.h"

#include <algorithm>

#include "server/replica/peers/peers.h"

namespace redraft::replica {

ControlPlane::ControlPlane(const Settings& settings, Host& host, Peers& peers, Membership& membership, Group& group,
                           GroupChange::Node& node, const ClusterId& group_id, const Self& self, const Time& now)
    : map_(group, peers, group_id, now),
      router_(peers.shard_links(), map_, group, peers, now),
      reports_(host, map_, group, now),
      gossip_(map_, reports_, router_, group, now),
      calls_(router_, map_, group, self, now),
      home_(host, map_, router_, calls_, group),
      reattachment_(host, map_, router_, calls_, now),
      detached_copy_(host, peers.fence(), map_, router_, calls_, reattachment_),
      joining_(settings, host, peers, map_, router_, calls_, home_, reattachment_, group),
      leaving_(host, membership, map_, router_, calls_),
      commands_(settings, host, membership, map_, calls_, group),
      group_change_(settings, host, peers, membership, map_, calls_, group, node),
      identity_check_(peers, map_, gossip_, group, group_id, now) {
  router_.on_expelled([this] {
    MapUpdate update{map_.cluster()};
    update.cluster.left.insert(map_.self());
    gossip_.learn(update);
  });
}

void ControlPlane::begin_turn() {
  map_.refresh();
  calls_.turn();
  if (commands_.meet_is_due()) commands_.follow_meet_directive();
  if (map_.sharded()) {
    detached_copy_.turn();
    continue_phase();
  }
  router_.deliver();
  identity_check_.turn();
  calls_.turn();  // a message may have ended a wait
}

void ControlPlane::continue_phase() {
  using ShardPhase = store::ShardState::Phase;
  const ShardPhase phase = map_.state().phase;
  if (phase == ShardPhase::kJoining && map_.leads()) joining_.ask_to_join();
  if (phase == ShardPhase::kLeaving && map_.leads() && map_.attached() && !map_.left()) leaving_.ask_to_leave();
  if (phase == ShardPhase::kMember && map_.has_left(map_.cluster().home)) leaving_.replace_missing_home();
}

void ControlPlane::end_turn() {
  map_.refresh();
  if (map_.attached()) gossip_.turn();
}

std::uint64_t ControlPlane::next_step_us() const {
  return std::min(router_.next_step_us(), calls_.next_step_us());
}

}  // namespace redraft::replica
