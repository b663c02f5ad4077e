#pragma once

#include <cstdint>

#include "raft/raft.h"
#include "server/replica/peers/peers.h"

namespace redraft::replica {

// Returns the network round-trip time from this node to the nearest quorum of reachable voters, or 0 if it is not
// known. A follower's reads travel through the leader, so for a follower this is the longer of that time and the round
// trip to the leader.
[[nodiscard]] std::uint64_t quorum_round_trip_us(const raft::Raft& raft, const Peers& peers);

// Returns how long after one ReadIndex round or batch the next may be sent while the first is still in flight. The
// result is 0 if the nodes are so close that waiting for the reply is cheaper than the extra messages
// (docs/internals/decisions/0023-distant-nodes.md).
[[nodiscard]] std::uint64_t overlap_interval_us(std::uint64_t round_trip_us);

}  // namespace redraft::replica
