#include "server/replica/node/leader_priority.h"

#include <algorithm>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kReadyFor_us = 3'000'000;
constexpr std::uint32_t kDoublingsMax = 7;
constexpr std::uint64_t kForgetTransfers_us = 900'000'000;
constexpr std::uint64_t kStatusAgeMax_us = 1'500'000;
constexpr std::uint64_t kUnappliedMax = std::uint64_t{16} << 20;

}  // namespace

// A follower has caught up if it has all entries that were committed a second ago, and has little left to apply.
// It must also be allowed to vote (`vouches`) and have free disk space (`has_room`).
bool is_ready_to_lead(const raft::Progress& progress, const Peers::View& peer, raft::LogIndex earlier_commit_index,
                      std::uint64_t now_us) {
  const bool reachable = peer.up && now_us < peer.status_us + kStatusAgeMax_us;
  return reachable && progress.vouches && progress.has_room && progress.match_index >= earlier_commit_index &&
         peer.status.unapplied_bytes <= kUnappliedMax && peer.status.drained == 0;
}

raft::NodeId LeaderPriority::choose(const raft::Raft& raft, const Peers& peers, std::uint64_t own_priority,
                                    std::uint64_t now_us) {
  std::erase_if(candidates_, [&](const auto& one) { return !raft.configuration().is_voter(raft::NodeId{one.first}); });
  if (!raft.has_committed_in_term()) {
    for (auto& [node, candidate] : candidates_) candidate.ready_since_us = 0;
    return {};
  }
  raft::NodeId best;
  std::uint64_t best_priority = own_priority;
  for (const raft::Progress& progress : raft.progress()) {
    if (!raft.configuration().is_voter(progress.node)) continue;
    const Peers::View peer = peers.view(progress.node.value);
    Candidate& candidate = candidates_[progress.node.value];
    if (peer.status.leader_priority <= own_priority ||
        !is_ready_to_lead(progress, peer, earlier_commit_index_, now_us)) {
      candidate.ready_since_us = 0;
      continue;
    }
    if (candidate.ready_since_us == 0) candidate.ready_since_us = now_us;
    if (now_us >= candidate.last_transfer_us + kForgetTransfers_us) candidate.recent_transfers = 0;
    if (peer.status.leader_priority <= best_priority) continue;
    best = progress.node;
    best_priority = peer.status.leader_priority;
  }
  earlier_commit_index_ = raft.commit_index();
  const bool changing = raft.transfer_target().value != 0 || raft.configuration_index() > raft.commit_index();
  if (best.value == 0 || changing) return {};
  Candidate& chosen = candidates_[best.value];
  if (now_us < chosen.ready_since_us + (kReadyFor_us << chosen.recent_transfers)) return {};
  chosen = {.ready_since_us = 0,
            .last_transfer_us = now_us,
            .recent_transfers = std::min(chosen.recent_transfers + 1, kDoublingsMax)};
  return best;
}

}  // namespace redraft::replica
