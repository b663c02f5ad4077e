#pragma once

#include <cstdint>
#include <vector>

#include "server/replica/local/node_view.h"

namespace redraft::replica::local {

inline constexpr std::int64_t kLastSlot = 16383;

// What cluster clients are told of who has which slots. It points into a NodeView.
struct Shard {
  std::uint64_t master = 0;  // 0: no leader was ever known, and nobody has the slots
  std::int64_t first_slot = 0;
  std::int64_t last_slot = kLastSlot;
  std::vector<const MemberView*> members;  // the master first
};

// The leader's first. With `follower_slots` each follower that can be reached is the master of one of the last slots.
// The rest are the leader's replicas (docs/internals/decisions/0017-one-master.md).
[[nodiscard]] std::vector<Shard> shards_of(const NodeView& view, bool follower_slots);

}  // namespace redraft::replica::local
