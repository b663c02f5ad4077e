#include "tests/sim/progress.h"

#include <algorithm>
#include <string>

#include "raft/raft.h"

namespace redraft::sim {
namespace {

constexpr std::uint64_t kLookEvery_us = 50'000;
// A node that had no event loop iteration for this long counts as paused, and its time limit for progress restarts.
constexpr std::uint64_t kAway_us = 500'000;

}  // namespace

Node* FollowersProgress::member(raft::NodeId id) {
  for (const auto& [machine, node] : nodes_) {
    if (node->up() && node->member() == id.value) return node;
  }
  return nullptr;
}

// Returns whether the follower is behind its leader's commit index and nothing prevents it from catching up.
bool FollowersProgress::is_fed(Node& follower, const Seen& seen) {
  Node* leader = member(seen.leader);
  if (leader == nullptr || leader == &follower || !seen.disk_works || !seen_[leader->id()].disk_works) return false;
  if (leader->paused() || follower.paused()) return false;
  if (network_.is_cut(leader->id(), follower.id()) || network_.is_cut(follower.id(), leader->id())) return false;
  const raft::Raft* raft = leader->replica().raft();
  if (raft == nullptr || !raft->is_leader() || raft->term() != seen.term) return false;
  const auto& progress = raft->progress();
  const auto fed = std::ranges::find(progress, raft::NodeId{follower.member()}, &raft::Progress::node);
  // Sending a snapshot has no time bound.
  if (fed == progress.end() || fed->state == raft::ProgressState::kSnapshot) return false;
  return raft->commit_index() > seen.commit_index;
}

Verdict FollowersProgress::turn_over(Node& node, std::uint64_t now_us) {
  nodes_[node.id()] = &node;
  Seen& seen = seen_[node.id()];
  const raft::Raft* raft = node.replica().raft();
  if (raft == nullptr || now_us < seen.looked_at_us + kLookEvery_us) return std::nullopt;
  Seen now{now_us,       seen.since_us,  node.life(),          network_.resets,
           raft->term(), raft->leader(), raft->commit_index(), raft->persisted_ticket()};
  now.disk_works = now.persisted == raft->last_ticket() || now.persisted > seen.persisted;
  const bool same = now.life == seen.life && now.resets == seen.resets && now.term == seen.term &&
                    now.leader == seen.leader && now.commit_index == seen.commit_index;
  const bool was_away = now_us > seen.looked_at_us + kAway_us;
  if (!same || was_away || !is_fed(node, now)) now.since_us = now_us;
  seen = now;
  if (now_us - seen.since_us < bound_us_) return std::nullopt;
  return "node " + std::to_string(node.id()) + " has known entries up to " + std::to_string(seen.commit_index.value) +
         " for " + std::to_string(bound_us_ / 1000) + " ms, though its leader, node " +
         std::to_string(seen.leader.value) + ", has more and hears it";
}

}  // namespace redraft::sim
