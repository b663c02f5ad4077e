// A drained voter is about to be stopped. It still votes and acknowledges entries, but leads only if no other node can.
#include <algorithm>

#include "raft/raft.h"

namespace redraft::raft {

bool Raft::is_drained(NodeId node) const {
  return std::ranges::find(drained_, node) != drained_.end();
}

void Raft::on(Drained& change) {
  if (is_drained(change.node) == change.drained) return;
  std::erase(drained_, change.node);
  if (change.drained) drained_.push_back(change.node);
  if (change.node != config_.id || is_leader()) return;
  early_election_in_ = 0;
  reset_election_timer();
}

void Raft::hand_over_for_drain() {
  if (transfer_target_.value != 0 || !has_committed_in_term()) return;
  const Progress* best = nullptr;
  for (const Progress& progress : progress_) {
    const bool is_fit = progress.vouches && progress.has_room && hears(progress.node) && !is_drained(progress.node);
    if (!is_fit || progress.match_index < commit_index_ || !configuration().is_voter(progress.node)) continue;
    if (best == nullptr || progress.match_index > best->match_index) best = &progress;
  }
  if (best == nullptr) return;
  transfer_target_ = best->node;
  transfer_elapsed_ = 0;
  check_transfer();
}

}  // namespace redraft::raft
