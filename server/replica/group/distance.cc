#include "server/replica/group/distance.h"

#include <algorithm>
#include <vector>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kDistant_us = 500;
constexpr std::uint64_t kOverlapsPerRoundTrip = 16;
constexpr std::uint64_t kOverlapIntervalMin_us = 100;
constexpr std::uint64_t kOverlapIntervalMax_us = 1000;

}  // namespace

std::uint64_t quorum_round_trip_us(const raft::Raft& raft, const Peers& peers) {
  std::vector<std::uint64_t> times;
  std::size_t voters = 0;
  for (const raft::Member& member : raft.configuration().members()) {
    if (!member.voter) continue;
    ++voters;
    const Peers::View peer = peers.view(member.id.value);
    if (member.id == raft.id() || peer.up) times.push_back(peer.shortest_round_trip_us);
  }
  std::ranges::sort(times);
  const std::uint64_t to_quorum = voters / 2 < times.size() ? times[voters / 2] : 0;
  return std::max(to_quorum, peers.view(raft.leader().value).shortest_round_trip_us);
}

std::uint64_t overlap_interval_us(std::uint64_t round_trip_us) {
  if (round_trip_us < kDistant_us) return 0;
  return std::clamp(round_trip_us / kOverlapsPerRoundTrip, kOverlapIntervalMin_us, kOverlapIntervalMax_us);
}

}  // namespace redraft::replica
