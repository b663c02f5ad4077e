#include "server/replica/clients/reads/snapshot_barrier.h"

#include <algorithm>
#include <utility>

#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kRejoinRound_us = 100'000;
constexpr std::uint64_t kCatchUpWaitMin_us = 5'000'000;

}  // namespace

SnapshotBarrier::Outcome SnapshotBarrier::advance(Group& group, const Settings& settings, std::uint64_t now_us) {
  // A ReadIndex round that a leader change has cancelled never passes, but any later round is an equally good barrier.
  if (round_ != 0 && group.reads().passed() >= round_) return Outcome::kCaughtUp;
  if ((group.leading() || group.leader_known()) && (round_ == 0 || now_us >= joined_us_ + kRejoinRound_us)) {
    const std::uint64_t round = group.reads().join(kNoSession);
    if (round_ == 0) round_ = round;
    joined_us_ = now_us;
  }
  const std::uint64_t applied = group.state().applied().value;
  if (std::exchange(applied_index_, applied) != applied || group.snapshots().receiving()) progress_us_ = now_us;
  const std::uint64_t elections_us = std::uint64_t{settings.values().election_timeout_ms} * 3000;
  return now_us < progress_us_ + std::max(kCatchUpWaitMin_us, elections_us) ? Outcome::kWaiting : Outcome::kFailed;
}

}  // namespace redraft::replica
