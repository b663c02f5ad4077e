#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/replica/local/node_view.h"
#include "server/replica/state/shards/shard_report.h"
#include "server/store/slot_set.h"

namespace redraft::replica::local {

inline constexpr std::int64_t kLastSlot = 16383;

struct ShardNode : MemberView {
  std::string name;  // the 40 digits of CLUSTER NODES
};

// A master with its slots and replicas, as reported to cluster clients.
struct Shard {
  std::uint64_t master = 0;  // 0 if no leader was ever known, so that no node owns the slots
  std::uint64_t epoch = 0;
  bool own = false;  // the nodes belong to this node's Raft group
  store::SlotSet slots = {};
  std::vector<ShardNode> members = {};    // the master is first
  ShardHealth health = ShardHealth::kUp;  // not set for this node's own group

  void add(ShardNode node);
  [[nodiscard]] bool has_master() const { return !members.empty() && members.front().node == master; }
};

struct ClusterLayout {
  std::vector<Shard> shards = {};
  std::uint32_t slots_moving = 0;
};

// Returns a group that serves all slots as shards, the leader's first. With `follower_slots`, each reachable follower
// is the master of one of the last slots. The other nodes are replicas of the leader
// (docs/internals/decisions/0017-one-master.md).
[[nodiscard]] std::vector<Shard> shards_of(const NodeView& view, bool follower_slots);

}  // namespace redraft::replica::local
