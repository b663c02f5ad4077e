#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "raft/types.h"
#include "server/replica/archive_view.h"
#include "wal/data_directory.h"
#include "wal/log.h"
#include "wal/piece.h"

namespace redraft::replica {

// The state that the log thread, the main loop and the archive thread share. A host with real threads overrides `lock`
// and `unlock`.
class ArchiveFeed {
 public:
  // `backlog_max` is the number of bytes by which the Raft log may exceed its size limit to keep unarchived segments.
  explicit ArchiveFeed(std::uint64_t backlog_max) : backlog_max_(backlog_max) { view_.enabled = true; }
  virtual ~ArchiveFeed() = default;
  ArchiveFeed(const ArchiveFeed&) = delete;
  ArchiveFeed& operator=(const ArchiveFeed&) = delete;

  struct EntryId {
    raft::LogIndex index;
    raft::Term term;
  };
  // States that every write acknowledged before the log's clock showed `clock_ms` is in entry `applied` or earlier.
  struct Confirmation {
    EntryId applied;
    std::uint64_t clock_ms = 0;
    // The monotonic time at which `clock_ms` was read; 0 if nothing has been confirmed yet.
    std::uint64_t asked_us = 0;
  };
  // The archive needs a new snapshot at `index` or later.
  struct SnapshotRequest {
    raft::LogIndex index;
    std::uint64_t made_us = 0;
  };

  // ---- The log thread

  // Tells the archive which part of the Raft log is durable. Call it after each sync and after deleting segments.
  void durable(const wal::Identity& identity, const wal::Log& log);
  // Returns the first log segment that the archive still needs. The Raft log keeps the segments from there on, unless
  // it grows more than `backlog_max` bytes beyond its size limit.
  [[nodiscard]] std::uint64_t first_needed() const;
  [[nodiscard]] std::uint64_t backlog_max() const { return backlog_max_; }

  // ---- The main loop

  [[nodiscard]] std::optional<SnapshotRequest> node_progress(std::uint64_t now_us, std::uint64_t clock_ms,
                                                             EntryId committed, const Confirmation& confirmed);
  // Tells the archive the number of this node's shard, or 0 without shards.
  void set_shard(std::uint32_t shard);
  // Reports the commit index of a node that has stopped serving.
  void set_committed(EntryId committed);
  // Makes the shutdown skip its last archiving pass, as SHUTDOWN NOW asks.
  void skip_last_pass() { skips_last_pass_ = true; }
  [[nodiscard]] bool skips_last_pass() const { return skips_last_pass_; }
  [[nodiscard]] local::ArchiveView view() const;

  // ---- The archive thread

  struct Offer {
    std::string name;                // identifies the node and its incarnation; empty until it has a cluster
    std::vector<wal::Piece> pieces;  // the durable segments of the log; all but the last are full
    wal::Sequence next_sequence;     // the sequence number of the first record after `pieces`
    EntryId committed;
    Confirmation confirmed;
    std::uint32_t shard = 0;
  };
  [[nodiscard]] Offer offer() const;
  // Shows that the archive thread is not stuck in a system call.
  void alive();
  void keep_from(std::uint64_t segment);
  // Publishes the archive's status. The feed ignores lag_ms, behind_bytes and lost_segments in `view`, and computes
  // them itself. `restorable` is the log position up to which the archive can be restored.
  void publish(local::ArchiveView view, wal::Position restorable, std::optional<SnapshotRequest> request);

 private:
  class Guard;
  virtual void lock() const {}
  virtual void unlock() const {}

  const std::uint64_t backlog_max_;
  Offer offer_;
  std::uint64_t first_segment_ = 0;  // the log's first segment when `offer_.pieces` was listed
  std::uint64_t first_needed_ = 0;
  std::uint64_t lost_segments_ = 0;

  local::ArchiveView view_;
  wal::Position restorable_;
  std::optional<SnapshotRequest> request_;

  std::uint64_t clock_ms_ = 0;
  bool alive_ = true;  // the archive thread has called alive() since the last node_progress()
  std::uint64_t alive_us_ = 0;
  std::uint64_t silence_us_ = 0;
  bool skips_last_pass_ = false;  // used by the main loop only
};

}  // namespace redraft::replica
