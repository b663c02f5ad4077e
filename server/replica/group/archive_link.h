#pragma once

#include <cstdint>

#include "server/replica/disk/archive/archive_feed.h"
#include "server/replica/group/read_rounds.h"
#include "server/replica/group/snapshots.h"
#include "server/replica/host.h"

namespace redraft::replica {

// The main loop's side of archiving. It tells the archive thread what is committed, uses ReadIndex rounds to confirm
// that no newer write was acknowledged, and requests the snapshots that the archive needs after a gap.
class ArchiveLink {
 public:
  // `reads` and `snapshots` must outlive this object.
  ArchiveLink(ReadRounds& reads, Snapshots& snapshots) : reads_(reads), snapshots_(snapshots) {}

  struct State {
    ArchiveFeed::EntryId committed;
    ArchiveFeed::EntryId applied;
    std::uint64_t clock_ms = 0;  // this node's estimate of the leader's clock, never too high; 0 if unknown
    bool has_leader = false;
  };
  // Returns true if it is time to call `exchange`. Call it in each event loop iteration.
  [[nodiscard]] bool due(Time now);
  void exchange(ArchiveFeed& feed, Time now, const State& state);

 private:
  void confirm(Time now, const State& state);

  ReadRounds& reads_;
  Snapshots& snapshots_;
  std::uint64_t next_exchange_us_ = 0;
  std::uint64_t next_round_us_ = 0;
  std::uint64_t round_ = 0;  // the ReadIndex round that will confirm `pending_`; 0 if none
  ArchiveFeed::Confirmation pending_;
  ArchiveFeed::Confirmation confirmed_;
  std::uint64_t snapshot_busy_us_ = 0;  // when a snapshot was last seen in progress
  std::uint64_t next_snapshot_us_ = 0;
};

}  // namespace redraft::replica
