#pragma once

#include <cstdint>

#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/shards/link/shard_router.h"
#include "server/replica/shards/map/admin_commands.h"
#include "server/replica/shards/map/detached_copy.h"
#include "server/replica/shards/map/group_change.h"
#include "server/replica/shards/map/home_shard.h"
#include "server/replica/shards/map/identity_check.h"
#include "server/replica/shards/map/map_gossip.h"
#include "server/replica/shards/map/shard_joining.h"
#include "server/replica/shards/map/shard_leaving.h"
#include "server/replica/shards/map/shard_reports.h"
#include "server/replica/shards/shard_map.h"

namespace redraft::replica {

// Owns the parts that make this group a shard of a cluster: the map, the routes to other shards, and the operations by
// which shards join and leave (docs/internals/shard-map.md). In a group that is not sharded they are idle.
class ControlPlane {
 public:
  // All arguments must outlive this object.
  ControlPlane(const Settings& settings, Host& host, Peers& peers, Membership& membership, Group& group,
               GroupChange::Node& node, const ClusterId& group_id, const Self& self, const Time& now);

  // Runs the callbacks of ShardNetwork and ShardCalls. Call it early in each event loop iteration, after
  // committed entries were applied.
  void begin_turn();
  // Publishes the changes that the rest of the iteration has applied.
  void end_turn();
  [[nodiscard]] std::uint64_t next_step_us() const;

  [[nodiscard]] ShardNetwork& network() { return router_; }
  [[nodiscard]] const ShardRoutes& routes() { return router_.routes(); }
  [[nodiscard]] ShardCalls& calls() { return calls_; }
  [[nodiscard]] const ShardMap& map() const { return map_; }
  [[nodiscard]] ShardReports& reports() { return reports_; }
  [[nodiscard]] const ShardReports& reports() const { return reports_; }
  [[nodiscard]] AdminCommands& commands() { return commands_; }
  [[nodiscard]] GroupChange& group_change() { return group_change_; }

 private:
  void continue_phase();

  ShardMap map_;
  ShardRouter router_;
  ShardReports reports_;
  MapGossip gossip_;
  ShardCalls calls_;
  HomeShard home_;
  Reattachment reattachment_;
  DetachedCopy detached_copy_;
  ShardJoining joining_;
  ShardLeaving leaving_;
  AdminCommands commands_;
  GroupChange group_change_;
  IdentityCheck identity_check_;
};

}  // namespace redraft::replica
