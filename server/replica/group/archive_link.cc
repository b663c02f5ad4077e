#include "server/replica/group/archive_link.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kArchiveExchange_us = 100'000;
constexpr std::uint64_t kArchiveRound_us = 500'000;
constexpr std::uint64_t kArchiveSnapshotRetry_us = 5'000'000;

}  // namespace

bool ArchiveLink::due(Time now) {
  if (snapshots_.taking() || snapshots_.receiving()) snapshot_busy_us_ = now.monotonic_us;
  return now.monotonic_us >= next_exchange_us_;
}

void ArchiveLink::exchange(ArchiveFeed& feed, Time now, const State& state) {
  next_exchange_us_ = now.monotonic_us + kArchiveExchange_us;
  confirm(now, state);
  const auto request = feed.node_progress(now.monotonic_us, state.clock_ms, state.committed, confirmed_);
  // Ignore a snapshot request made before the last snapshot finished, because that snapshot may have satisfied it.
  if (!request || request->made_us <= snapshot_busy_us_) return;
  if (state.applied.index < request->index || now.monotonic_us < next_snapshot_us_) return;
  next_snapshot_us_ = now.monotonic_us + kArchiveSnapshotRetry_us;
  snapshots_.want_again();
}

void ArchiveLink::confirm(Time now, const State& state) {
  if (round_ != 0 && reads_.passed() >= round_) {
    confirmed_ = pending_;
    confirmed_.applied = state.applied;
    round_ = 0;
  }
  if (!state.has_leader || now.monotonic_us < next_round_us_ || (round_ != 0 && reads_.waiting())) return;
  next_round_us_ = now.monotonic_us + kArchiveRound_us;
  // Start a new ReadIndex round. It also replaces a pending round that a change of leader has cancelled.
  round_ = reads_.join(kNoSession);
  pending_ = {.applied = {}, .clock_ms = state.clock_ms, .asked_us = now.monotonic_us};
}

}  // namespace redraft::replica
