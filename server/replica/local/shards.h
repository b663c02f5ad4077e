#pragma once

#include <cstdint>
#include <vector>

#include "server/replica/local/node_view.h"

namespace redraft::replica::local {

inline constexpr std::int64_t kLastSlot = 16383;

// The ownership of a range of slots, as reported to cluster clients. The pointers refer into a NodeView.
struct Shard {
  std::uint64_t master = 0;  // 0 if no leader was ever known, so that no node owns the slots
  std::int64_t first_slot = 0;
  std::int64_t last_slot = kLastSlot;
  std::vector<const MemberView*> members;  // the nodes of the shard, with the master first
};

// Returns the shards, the leader's first. With `follower_slots`, each reachable follower is the master of one of the
// last slots. The other nodes are replicas of the leader (docs/internals/decisions/0017-one-master.md).
[[nodiscard]] std::vector<Shard> shards_of(const NodeView& view, bool follower_slots);

}  // namespace redraft::replica::local
