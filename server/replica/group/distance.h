#pragma once

#include <cstdint>

#include "raft/raft.h"
#include "server/replica/peers/peers.h"

namespace redraft::replica {

// Returns the network round-trip time from this node to the nearest quorum of reachable voters, or 0 if it is not
// known. A follower's reads travel through the leader, so for a follower this is the longer of that time and the round
// trip to the leader.
[[nodiscard]] std::uint64_t quorum_round_trip_us(const raft::Raft& raft, const Peers& peers);

// How a node paces its messages at a given round-trip time (docs/internals/decisions/0023-distant-nodes.md). All fields
// are 0 if the nodes are so close that waiting for a reply is cheaper than sending more messages.
struct Pacing {
  std::uint64_t round_trip_us = 0;
  // How long after one ReadIndex round, or one batch, the next may be sent while the first is still in flight.
  std::uint64_t read_interval_us = 0;
  std::uint64_t batch_interval_us = 0;
};
[[nodiscard]] Pacing pacing_for(std::uint64_t round_trip_us);

}  // namespace redraft::replica
