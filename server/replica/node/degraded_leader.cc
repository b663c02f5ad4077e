#include "server/replica/node/degraded_leader.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/replica/node/node.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kTransferPause_us = 4'000'000;
constexpr std::uint64_t kHealthyAfter_us = 15'000'000;  // a leader that stays well for so long ends the back-off
// A machine may be slow only while it has the load of a leader.
constexpr std::uint64_t kAvoidLeading_us = 30'000'000;
constexpr std::uint64_t kForgetOwnTransfers_us = 900'000'000;
constexpr std::uint32_t kBackOffDoublingsMax = 7;

}  // namespace

bool DegradedLeader::is_enabled() const {
  return *node_.settings().find("leader-health-checks") == "yes";
}

bool DegradedLeader::avoids_leading() const {
  return (node_.health().verdict() || node_.now().monotonic_us < avoids_until_us_) && is_enabled();
}

void DegradedLeader::tick() {
  follow_leader();
  const std::uint64_t now_us = node_.now().monotonic_us;
  const bool is_due = node_.health().verdict() && now_us >= next_transfer_us_ && is_enabled() &&
                      !planted::is(planted::Bug::kDegradedLeaderStays);
  const raft::NodeId successor = is_due ? choose_successor() : raft::NodeId();
  earlier_commit_index_ = node_.group().raft()->commit_index();
  if (successor.value == 0) return;
  back_off();
  if (now_us > avoids_until_us_ + kForgetOwnTransfers_us) own_transfers_ = 0;
  avoids_until_us_ = now_us + (kAvoidLeading_us << std::min(own_transfers_++, kBackOffDoublingsMax));
  node_.host().log(LogLevel::kWarning,
                   fmt::format("Transferring leadership to node {}, because this node is degraded: {}", successor.value,
                               node_.health().verdict().describe()));
  node_.group().feed(raft::TransferLeadership{successor});
}

// A leader counts its own transfers, also those that fail. The other members count when a degraded leader is replaced.
void DegradedLeader::follow_leader() {
  const raft::NodeId leader = node_.group().raft()->leader();
  if (leader.value == 0) return;
  const std::uint64_t now_us = node_.now().monotonic_us;
  const auto is_degraded = [this](raft::NodeId node) { return node_.peers().view(node.value).status.degraded != 0; };
  const raft::NodeId previous = std::exchange(leader_, leader);
  if (previous != leader && is_degraded(previous)) back_off();
  if (node_.group().raft_leads() ? static_cast<bool>(node_.health().verdict()) : is_degraded(leader)) {
    leader_degraded_us_ = now_us;
  }
  if (now_us > leader_degraded_us_ + kHealthyAfter_us) {
    recent_transfers_ = 0;
    next_transfer_us_ = 0;
  }
}

void DegradedLeader::back_off() {
  leader_degraded_us_ = node_.now().monotonic_us;
  next_transfer_us_ = leader_degraded_us_ + (kTransferPause_us << std::min(recent_transfers_++, kBackOffDoublingsMax));
}

// Returns the voter with the highest leader-priority among those that are ready and clearly better off, or 0.
raft::NodeId DegradedLeader::choose_successor() const {
  const raft::Raft& consensus = *node_.group().raft();
  const bool is_changing =
      consensus.transfer_target().value != 0 || consensus.configuration_index() > consensus.commit_index();
  if (!consensus.has_committed_in_term() || is_changing) return {};
  raft::NodeId best;
  std::uint64_t best_priority = 0;
  for (const raft::Progress& progress : consensus.progress()) {
    const Peers::View peer = node_.peers().view(progress.node.value);
    const bool is_fit = is_ready_to_lead(progress, peer, earlier_commit_index_, node_.now().monotonic_us) &&
                        peer.status.degraded == 0 && peer.status.impaired == 0;
    if (!is_fit || !node_.health().compare_with(progress.node.value)) continue;
    if (best.value != 0 && peer.status.leader_priority <= best_priority) continue;
    best = progress.node;
    best_priority = peer.status.leader_priority;
  }
  return best;
}

}  // namespace redraft::replica
