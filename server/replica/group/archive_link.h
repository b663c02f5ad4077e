#pragma once

#include <cstdint>

#include "server/replica/disk/archive_feed.h"
#include "server/replica/group/read_rounds.h"
#include "server/replica/group/snapshots.h"
#include "server/replica/host.h"

namespace redraft::replica {

// The main loop's side of the archive. It tells the archive thread what is committed, confirms with a ReadIndex round
// that nothing newer was acknowledged, and takes the snapshots that close gaps.
class ArchiveLink {
 public:
  // Both outlive this.
  ArchiveLink(ReadRounds& reads, Snapshots& snapshots) : reads_(reads), snapshots_(snapshots) {}

  struct State {
    ArchiveFeed::EntryId committed;
    ArchiveFeed::EntryId applied;
    std::uint64_t clock_ms = 0;  // never ahead of the leader's clock; 0 if unknown
    bool has_leader = false;
  };
  // Call it in each turn, and `exchange` if it returns true.
  [[nodiscard]] bool due(Time now);
  void exchange(ArchiveFeed& feed, Time now, const State& state);

 private:
  void confirm(Time now, const State& state);

  ReadRounds& reads_;
  Snapshots& snapshots_;
  std::uint64_t next_exchange_us_ = 0;
  std::uint64_t next_round_us_ = 0;
  std::uint64_t round_ = 0;  // that `pending_` waits for; 0 if none
  ArchiveFeed::Confirmation pending_;
  ArchiveFeed::Confirmation confirmed_;
  std::uint64_t snapshot_busy_us_ = 0;  // when a snapshot was last seen in progress
  std::uint64_t next_snapshot_us_ = 0;
};

}  // namespace redraft::replica
