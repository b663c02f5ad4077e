#include "server/replica/group/distance.h"

#include <algorithm>
#include <vector>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kDistant_us = 500;
constexpr std::uint64_t kReadIntervalMin_us = 100;
constexpr std::uint64_t kBatchIntervalMin_us = 500;  // a batch costs two syncs, and smaller batches only queue for them
constexpr std::uint64_t kIntervalMax_us = 1000;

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

Pacing pacing_for(std::uint64_t round_trip_us) {
  if (round_trip_us < kDistant_us) return {};
  return {.round_trip_us = round_trip_us,
          .read_interval_us = std::clamp(round_trip_us / 16, kReadIntervalMin_us, kIntervalMax_us),
          .batch_interval_us = std::clamp(round_trip_us / 8, kBatchIntervalMin_us, kIntervalMax_us)};
}

}  // namespace redraft::replica
