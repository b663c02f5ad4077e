#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "raft/raft.h"
#include "server/replica/disk/storage.h"
#include "server/replica/group/backlog.h"
#include "server/replica/group/brake.h"
#include "server/replica/host.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/settings.h"

namespace redraft::replica {

// Raft, this node's disk and the promises between them, as one thing: a payload goes in and comes out committed, in
// order and once, or it is known that it never will. Payloads are bytes: no command, key or client is known here.
//
// Nothing is called back but `send`, by which messages leave for the other members. Whoever owns the log gives it
// inputs, one step after the other, and acts upon the rest of what Raft says to each.
class ReplicatedLog {
 public:
  using Send = std::function<void(const raft::Envelope&)>;

  ReplicatedLog(Host& host, const Settings& settings, Timings& timings, Send send)
      : host_(host), settings_(settings), timings_(timings), send_(std::move(send)) {}

  // What the directory had. `unsynced`: the last of it may be lost, as appendfsync allows.
  void restore(raft::Restored restored, bool unsynced, Time now);
  [[nodiscard]] const raft::Restored& restored() const { return restored_; }
  // With it. The cluster is known from now on.
  void start(const wal::Identity& identity, std::uint64_t seed, Time now);
  [[nodiscard]] const raft::Raft* raft() const { return raft_.get(); }  // none before `start`

  // Messages are sent and the disk is asked before this returns. Valid until the next step.
  const raft::Output& step(raft::Input input, Time now);
  [[nodiscard]] const raft::Output& said() const { return output_; }
  // Committed and not applied yet; whoever applies takes from it.
  [[nodiscard]] Backlog& committed() { return committed_; }
  [[nodiscard]] const Backlog& committed() const { return committed_; }

  // ---- The disk
  // Everything up to the ticket is durable. A `Persisted` step has to follow.
  void synced(raft::Ticket ticket, Time now);
  // True when the disk has just filled up, or has room again.
  [[nodiscard]] bool note_room(const DiskDone& done, Time now);
  // Where a majority of the machines went down together nobody is left to bring back what they had not synced.
  void give_up_unsynced(Time now);

  // Writes are refused from the first sign of a full disk until there is room for the reserve again; what was proposed
  // before goes on, on the reserve, and a snapshot shortens the log (storage-faults row 7).
  [[nodiscard]] bool disk_full() const { return disk_full_; }
  // How long the oldest entry that is not durable yet has waited for this node's disk; 0 if there is none.
  [[nodiscard]] std::uint64_t sync_wait_us(Time now) const {
    return syncing_.empty() ? 0 : now.monotonic_us - syncing_.front().since_us;
  }
  // What is proposed now would be committed soon.
  [[nodiscard]] bool takes_writes() const { return !disk_full_ && !stalled_; }
  // Since when it does not.
  [[nodiscard]] std::uint64_t refuses_since_us() const { return disk_full_ ? disk_full_since_us_ : progress_us_; }
  // Once a turn: whether what this leader has proposed is committed at all.
  void watch_progress(bool leads, Time now);

  // ---- Time
  // How many `Tick` steps are due.
  [[nodiscard]] std::uint64_t take_ticks(Time now);
  // A `Spread` step is.
  [[nodiscard]] bool take_spread(Time now);
  // Once a turn, after its last step.
  void plan_spread(Time now);
  [[nodiscard]] std::uint64_t next_step_us() const;
  // The follower has caught up: says what it held back.
  void release_brake();
  // While applying waits for a decision in the log, the follower acknowledges entries however large its backlog is.
  void set_awaits_decision(bool awaits) { awaits_decision_ = awaits; }

  [[nodiscard]] raft::NodeId last_leader() const { return last_leader_; }

 private:
  struct Promises {
    raft::Ticket after;
    std::vector<raft::Envelope> envelopes;
  };
  struct Syncing {
    raft::Ticket ticket;
    std::uint64_t since_us = 0;
  };

  [[nodiscard]] raft::Config configure(const wal::Identity& identity) const;
  void write(raft::DiskRequest wanted, Time now);
  void carry_out(Time now);
  void submit_reads_and_releases();
  void send(const raft::Envelope& envelope);
  void send_durable_promises();
  void tell_leader(const raft::LeaderStatus& status);
  void tell_forgotten() const;

  Host& host_;
  const Settings& settings_;
  Timings& timings_;
  const Send send_;
  std::unique_ptr<raft::Raft> raft_;
  raft::Restored restored_;
  raft::Output output_;            // reused by every step
  std::deque<Promises> promises_;  // wait for their ticket
  raft::Ticket durable_;
  std::deque<Syncing> syncing_;  // entries on their way to this node's disk
  Backlog committed_;
  Brake brake_;
  bool awaits_decision_ = false;
  raft::NodeId last_leader_;
  bool unsynced_lost_ = false;  // and nobody was waited for in vain yet
  std::uint64_t restored_us_ = 0;
  bool disk_full_ = false;
  std::uint64_t disk_full_since_us_ = 0;
  bool stalled_ = false;  // leading, and a majority's disks take nothing
  std::uint64_t progress_us_ = 0;
  std::size_t awaited_bytes_ = 0;  // uncommitted just after `progress_us_`
  std::uint64_t last_tick_us_ = 0;
  raft::LogIndex held_back_from_;   // as the core told; 0: nothing is
  std::uint64_t spread_at_us_ = 0;  // 0: nothing to spread
};

}  // namespace redraft::replica
