#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "raft/raft.h"
#include "server/replica/disk/storage.h"
#include "server/replica/group/apply_flow_control.h"
#include "server/replica/group/backlog.h"
#include "server/replica/host.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/peers/peer_status.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// The exit status of a node that cannot read its own log.
inline constexpr int kUnreadableLogStatus = 5;

// Combines Raft, this node's disk, and the messages that must wait until a write is durable. A proposed payload either
// comes out committed, in order and exactly once, or is known never to commit. Payloads are opaque bytes: this class
// knows nothing of commands, keys or clients.
//
// The only callback is `send`, which sends messages to the other members. The owner supplies inputs one step at a time
// and acts on the rest of Raft's output for each step.
class ReplicatedLog {
 public:
  using Send = std::function<void(const raft::Envelope&)>;

  ReplicatedLog(Host& host, const Settings& settings, Timings& timings, Send send)
      : host_(host), settings_(settings), timings_(timings), send_(std::move(send)) {}

  // Takes the state recovered from the data directory. `unsynced` means that the end of the log may have been lost, as
  // appendfsync allows.
  void restore(raft::Restored restored, bool unsynced, Time now);
  [[nodiscard]] const raft::Restored& restored() const { return restored_; }
  // Creates Raft from the restored state, once the cluster's identity is known.
  void start(const wal::Identity& identity, std::uint64_t seed, Time now);
  [[nodiscard]] const raft::Raft* raft() const { return raft_.get(); }  // null before `start`

  // Runs one Raft step, sends its messages and submits its disk requests. The result is valid until the next step.
  const raft::Output& step(raft::Input input, Time now);
  [[nodiscard]] const raft::Output& output() const { return output_; }
  // The entries that are committed but not applied yet. The caller removes them as it applies them.
  [[nodiscard]] Backlog& committed() { return committed_; }
  [[nodiscard]] const Backlog& committed() const { return committed_; }

  // Reads the next committed entries that are only on disk. Call it once per event loop iteration.
  void read_backlog();
  // Takes the result of that read. If the log is corrupt, the process exits, and the next start repairs the log.
  void backlog_loaded(DiskDone done);

  // ---- The disk
  // Reports that everything up to `ticket` is durable. A `Persisted` step must follow.
  void synced(raft::Ticket ticket, Time now);
  // Returns true if the disk has just filled up or has just regained free space.
  [[nodiscard]] bool note_disk_space(const DiskDone& done, Time now);
  // Stops waiting for the repair of unsynced entries if no leader appears in time. When a majority of the machines went
  // down together, no node can restore what they had not synced.
  void abandon_unsynced_repair(Time now);
  // Logs the end of a repair, with a warning if it ended because no leader appeared.
  void report_repaired() const;

  // Writes are refused from the first sign of a full disk until there is space for the disk reserve again. Earlier
  // proposals continue, using the reserve, and a snapshot compacts the log (storage-faults row 7).
  [[nodiscard]] bool disk_full() const { return disk_full_; }
  // Returns how long the oldest unsynced entry has waited for this node's disk, or 0 if all entries are durable.
  [[nodiscard]] std::uint64_t sync_wait_us(Time now) const {
    return syncing_.empty() ? 0 : now.monotonic_us - syncing_.front().since_us;
  }
  // Returns true if a new proposal can be expected to commit soon.
  [[nodiscard]] bool takes_writes() const { return !disk_full_ && !stalled_; }
  // Returns the time since which `takes_writes` has been false.
  [[nodiscard]] std::uint64_t refusing_writes_since_us() const {
    return disk_full_ ? disk_full_since_us_ : progress_us_;
  }
  // Returns false if so many followers report a full disk that proposals will stall once the disk reserves are used up.
  [[nodiscard]] bool quorum_has_space() const;
  // Checks whether this leader's proposals are being committed at all. Call it once per event loop iteration.
  void watch_progress(bool leads, Time now);

  // ---- Time
  // Returns the number of `Tick` steps that are due.
  [[nodiscard]] std::uint64_t take_ticks(Time now);
  // Returns true if a `Spread` step is due, which sends the entries that thrifty replication has held back.
  [[nodiscard]] bool take_spread(Time now);
  // Gives a distant quorum more time to commit an entry before the other followers are asked too.
  void set_round_trip(std::uint64_t round_trip_us) { round_trip_us_ = round_trip_us; }
  // Schedules the next `Spread` step. Call it once per event loop iteration, after the last step.
  void plan_spread(Time now);
  [[nodiscard]] std::uint64_t next_step_us() const;
  // Sends the acknowledgement that flow control held back, if this follower has caught up.
  void release_held_ack();
  // Turns off flow control for apply lag while this follower cannot apply until a skip decision arrives in the log.
  void set_awaits_decision(bool awaits) { awaits_decision_ = awaits; }

  [[nodiscard]] raft::NodeId last_leader() const { return last_leader_; }

  // Returns the bound of the uncommitted entries, and that of the unapplied ones. A small machine lowers it.
  [[nodiscard]] std::uint64_t queued_bytes_max() const {
    return std::min(settings_.values().client_memory_max, machine_bytes_);
  }
  void limit_queues(std::uint64_t machine_bytes) { machine_bytes_ = machine_bytes; }
  // A follower that is working off a backlog holds its acknowledgements back, which does not count as a stall.
  void note_follower(std::uint64_t node, const PeerStatus& status, Time now);

 private:
  struct PendingAcks {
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
  void send_durable_acks();
  void log_leader_status(const raft::LeaderStatus& status);
  void log_lost_entries() const;

  Host& host_;
  const Settings& settings_;
  Timings& timings_;
  const Send send_;
  std::unique_ptr<raft::Raft> raft_;
  raft::Restored restored_;
  raft::Output output_;                   // reused by every step
  std::deque<PendingAcks> pending_acks_;  // messages that wait until their ticket is durable
  raft::Ticket durable_;
  std::deque<Syncing> syncing_;  // writes of entries that are not durable on this node yet
  Backlog committed_;
  ApplyFlowControl flow_control_;
  bool awaits_decision_ = false;
  raft::NodeId last_leader_;
  bool unsynced_lost_ = false;  // unsynced entries may be lost, and the wait for their repair has not timed out
  std::uint64_t restored_us_ = 0;
  bool disk_full_ = false;
  std::uint64_t disk_full_since_us_ = 0;
  bool stalled_ = false;  // this node is the leader, and a majority's disks make no progress
  std::uint64_t progress_us_ = 0;
  std::size_t awaited_bytes_ = 0;    // the uncommitted bytes just after `progress_us_`
  std::uint64_t round_trip_us_ = 0;  // to a quorum; 0 between nodes that are close to each other
  std::uint64_t last_tick_us_ = 0;
  raft::LogIndex held_back_from_;   // the first index that thrifty replication holds back; 0 if none
  std::uint64_t spread_at_us_ = 0;  // when the next `Spread` step is due; 0 if none is needed
  std::map<std::uint64_t, std::uint64_t> applied_by_node_;
  std::uint64_t machine_bytes_ = ~std::uint64_t{0};
};

}  // namespace redraft::replica
