#include "server/replica/node/leader_spread.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/node/node.h"

namespace redraft::replica {
namespace {

// Longer than a report takes to arrive, so that shards with higher numbers know of a transfer before it begins.
constexpr std::uint64_t kSuccessorReadyFor_us = 3'000'000;
constexpr std::uint32_t kSpreadDoublingsMax = 7;
constexpr std::uint64_t kForgetSpreadTransfers_us = 900'000'000;
constexpr std::uint64_t kFreshReport_ms = 3000;

}  // namespace

bool LeaderSpread::volunteers() const {
  Group& group = node_.group();
  const StateMachine& state = group.state();
  if (cut_off_us_ != 0 && node_.now().monotonic_us < cut_off_us_ + kForgetSpreadTransfers_us) return false;
  return *node_.settings().find("leader-spread") == "yes" && node_.phase() != Phase::kStopping && !group.removed() &&
         !group.halted() && !group.diverged() && !group.disk_full() && !node_.avoids_leading() &&
         state.applied() >= std::min(state.log_end(), group.raft()->commit_index());
}

std::string LeaderSpread::machine() const {
  const std::string& name = *node_.settings().find("machine-name");
  if (!name.empty()) return name.substr(0, ShardReport::kMachineMax);
  for (const raft::Member& member : node_.group().raft()->configuration().members()) {
    if (member.id.value != node_.self().node) continue;
    return parse_member_address(member.address).value_or(MemberAddress{}).host.substr(0, ShardReport::kMachineMax);
  }
  return {};
}

void LeaderSpread::receive_volunteer(std::uint64_t node, std::string_view machine) {
  volunteers_[node] = {std::string(machine.substr(0, ShardReport::kMachineMax)), node_.now().monotonic_us};
}

void LeaderSpread::tick() {
  const std::uint64_t now_us = node_.now().monotonic_us;
  std::erase_if(volunteers_, [&](const auto& one) { return now_us > one.second.heard_us + kFreshReport_ms * 1000; });
  if (now_us >= last_transfer_us_ + kForgetSpreadTransfers_us) recent_transfers_ = 0;
  ShardReports& all_reports = node_.control_plane().reports();
  const bool may_transfer =
      !leave_if_cut_off() && node_.control_plane().map().leads() && *node_.settings().find("leader-spread") == "yes";
  const Reports reports = may_transfer ? all_reports.all() : Reports();
  const raft::NodeId best = may_transfer ? best_successor(reports) : raft::NodeId();
  earlier_commit_index_ = node_.group().raft()->commit_index();
  if (std::exchange(successor_, best) != best) successor_since_us_ = now_us;
  // A shard that is backing off does not hold up the others.
  const std::uint64_t due_us = successor_since_us_ + (kSuccessorReadyFor_us << recent_transfers_);
  const bool wants_transfer = best.value != 0 && now_us + kSuccessorReadyFor_us >= due_us;
  all_reports.set_placement(machine(), wants_transfer);
  if (!wants_transfer || now_us < due_us || !is_due(reports)) return;
  transfer_to(best, "whose machine leads at least two shards fewer than this one (leader-spread)");
}

// The decision stands when the relay is no longer needed, which happens as soon as the other leader has transferred.
// The delay gives that leader time to decide too.
bool LeaderSpread::leave_if_cut_off() {
  const std::uint64_t now_us = node_.now().monotonic_us;
  if (!node_.control_plane().map().leads()) {
    cut_off_from_ = store::kNoShard;
    return false;
  }
  if (cut_off_from_ == store::kNoShard) {
    cut_off_from_ = node_.control_plane().routes().shard_behind_follower();
    if (cut_off_from_ == store::kNoShard) return false;
    cut_off_us_ = now_us;
  }
  if (now_us < cut_off_us_ + (kSuccessorReadyFor_us << recent_transfers_)) return true;
  const store::ShardId shard = std::exchange(cut_off_from_, store::kNoShard);
  for (const raft::Progress& progress : node_.group().raft()->progress()) {
    if (!may_succeed(progress)) continue;
    transfer_to(progress.node,
                fmt::format("because this node reaches the leader of shard {} only through another node", shard));
    return true;
  }
  return false;
}

// Only a node with this node's leader-priority qualifies, because one with a lower priority would transfer back.
bool LeaderSpread::may_succeed(const raft::Progress& progress) const {
  const raft::Raft& consensus = *node_.group().raft();
  if (consensus.transfer_target().value != 0 || consensus.configuration_index() > consensus.commit_index())
    return false;
  const Peers::View peer = node_.peers().view(progress.node.value);
  return consensus.configuration().is_voter(progress.node) &&
         peer.status.leader_priority == node_.settings().values().leader_priority &&
         is_ready_to_lead(progress, peer, earlier_commit_index_, node_.now().monotonic_us);
}

void LeaderSpread::transfer_to(raft::NodeId successor, std::string_view reason) {
  successor_ = {};
  last_transfer_us_ = node_.now().monotonic_us;
  recent_transfers_ = std::min(recent_transfers_ + 1, kSpreadDoublingsMax);
  node_.host().log(LogLevel::kNotice, fmt::format("Transferring leadership to node {}, {}", successor.value, reason));
  node_.group().feed(raft::TransferLeadership{successor});
}

raft::NodeId LeaderSpread::best_successor(const Reports& reports) const {
  const auto other_leaders_on = [&](const std::string& name) {
    return std::ranges::count_if(reports, [&](const auto& one) {
      return one.first != node_.control_plane().map().self() && one.second.age_ms < kFreshReport_ms &&
             one.second.report.machine == name;
    });
  };
  raft::NodeId best;
  auto fewest = other_leaders_on(machine());
  for (const raft::Progress& progress : node_.group().raft()->progress()) {
    const auto volunteer = volunteers_.find(progress.node.value);
    if (volunteer == volunteers_.end() || !may_succeed(progress)) continue;
    const auto leaders = other_leaders_on(volunteer->second.machine);
    if (leaders >= fewest) continue;
    best = progress.node;
    fewest = leaders;
  }
  return best;
}

bool LeaderSpread::is_due(const Reports& reports) const {
  return std::none_of(reports.begin(), reports.lower_bound(node_.control_plane().map().self()), [](const auto& one) {
    return one.second.age_ms < kFreshReport_ms && one.second.report.wants_transfer;
  });
}

}  // namespace redraft::replica
