#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "raft/log.h"
#include "raft/message.h"

namespace redraft::raft {

// Durations in ticks; the caller decides how long a tick is.
struct Config {
  NodeId id;
  Incarnation incarnation;
  GroupId group;
  std::string cluster_id;                     // see ConfigurationHistory
  std::uint64_t boot = 0;                     // grows with each start of this incarnation
  std::uint32_t election_timeout_ticks = 10;  // each timeout is drawn from [this, twice this)
  std::uint32_t heartbeat_ticks = 2;
  // The first election after the loss of a leader starts within this many ticks, counted from the refusal of the link
  // to the leader, or else from `election_timeout_ticks` after its last message.
  std::uint32_t early_election_ticks = 2;
  // A leader whose own disk has finished nothing for so long, work waiting, gives up (storage-faults row 18).
  std::uint32_t disk_stall_ticks_max = 40;
  // A large write gets more time than that: as long as it takes at this rate, for up to `uncommitted_bytes_max`.
  std::size_t disk_bytes_per_tick_min = std::size_t{80} << 10;
  std::size_t uncommitted_bytes_max = std::size_t{64} << 20;
  std::size_t inflight_entries_max = 4096;  // per follower
  std::size_t inflight_bytes_max = std::size_t{8} << 20;
  std::size_t message_bytes_max = kPayloadSizeMax;  // payload of one AppendEntries; one entry may always go
  std::size_t message_entries_max = 1024;
  std::size_t catch_up_tail_entries = 10000;       // kept in front of the newest snapshot
  std::size_t catch_up_pin_entries_max = 1000000;  // a follower that is catching up holds back at most so many
  Log::Limits log_limits;
  // So many bytes of entries may wait for a Spread, since they went to as many voters as a quorum needs (thrift.cc). 0:
  // everything goes to everybody at once.
  std::size_t held_back_bytes_max = 0;
  // And for at most so many of them: each finds out whether those chosen are late, the last one lets the entries go.
  std::uint32_t held_back_spreads_max = 1;
  // Members report what they have not synced, so a majority may lose what was committed. Who still has it is told by
  // Output::overruled; otherwise such a leader ends the process.
  bool may_lose_committed = false;
  // Thesis 6.4.1. 0: no leases. Microseconds of a clock that counts suspended time; the promise asked of voters, and
  // what the leader takes off for clocks that run at different speed (pitfall C5: at most the election timeout).
  std::uint64_t lease_us = 0;
  std::uint64_t lease_drift_us = 0;
  // The longest lease that this voter promises, or may have promised before its start: it waits this long before it
  // votes. 0: it promises none and never did.
  std::uint64_t lease_longest_us = 0;
};

// What the disk holds at start. A new node: all empty.
struct Restored {
  HardState hard_state;
  LogIndex commit_index;   // highest known; at least the snapshot's index
  LogIndex applied_index;  // what the caller has applied or is going to without being told; <= commit_index
  SnapshotMetadata snapshot;
  std::deque<Entry> entries;  // the log behind the snapshot
  // The entries up to here lack their payloads, except for configurations, and do not stay in memory. <= applied_index
  LogIndex on_disk_index;
  // True: the log on disk says nothing of the snapshot, or another thing, so it is started anew behind it (pitfall E1);
  // `entries` is empty.
  bool restart_log = false;
  // False: this node may have forgotten what it promised, so it neither votes nor campaigns, and what it acknowledges
  // does not count, until VotingRestored.
  bool may_vote = true;
  // The disk is a copy, which may be older than what this node has promised; `may_vote` is false. Until it is repaired,
  // the node's votes and acknowledgements count only together with those of all other voters (copies.cc).
  bool is_copy = false;
};

}  // namespace redraft::raft
