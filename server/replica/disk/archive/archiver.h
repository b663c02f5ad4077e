#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/archive/archive_feed.h"
#include "server/replica/disk/archive/archive_folder.h"
#include "server/replica/disk/archive/commit_filter.h"
#include "snapshot/snapshot_directory.h"

namespace redraft::replica {

// Keeps a node's archive restorable (docs/operate/backup.md, docs/internals/decisions/0022-archive.md). Each pass
// compares the folder with the node's committed entries and snapshots, copies what the folder lacks, and derives the
// status from the files that are then there. It runs on the archive thread, so a hanging volume blocks nothing else.
class Archiver {
 public:
  struct Options {
    std::string snapshots;          // the node's snapshot directory
    std::string archive;            // archive-dir
    std::uint64_t interval_us = 0;  // the longest time between two passes
    std::uint64_t keep_ms = 0;      // retention; 0 keeps everything
    // If set, this is called before each pass, and an error keeps the pass from writing anything.
    std::function<Status()> check_volume = {};
    std::function<std::string()> required_by = {};  // for ArchiveView
  };
  using Warn = std::function<void(const std::string&)>;
  // The file systems and `feed` must outlive the archiver. `warn` receives warnings for the server log.
  Archiver(FileSystem& node_files, FileSystem& archive_files, ArchiveFeed& feed, Options options, Warn warn);

  // Runs an archiving pass if one is due. Call it a few times a second, with the main loop's monotonic clock.
  void step(std::uint64_t now_us);
  // Runs a pass even if none is due.
  void force_pass(std::uint64_t now_us);
  // Aborts the current pass soon. May be called from any thread.
  void stop() { stopping_ = true; }

 private:
  using Snapshots = std::vector<snapshot::SnapshotFile>;  // the node's own snapshots, newest first

  // How far the node's log has been read.
  struct Cursor {
    wal::Position position;
    CommitFilter filter;
    std::uint64_t committed = 0;  // the highest index that the archive must be able to restore
  };
  // The state of one timeline's folder since it was last listed.
  struct FolderState {
    std::uint64_t opened_us = 0;
    std::uint64_t inherited_index = 0;  // the archive's last index when the folder was opened
    std::uint64_t start_index = 0;      // a new timeline must begin with a snapshot at or after this index
    std::uint64_t floor_index = 0;      // entries up to this index are past retention or precede the timeline
    Cursor cursor;
    std::set<std::string> copied;  // paths of the node's snapshots that are already archived
    bool diverged = false;         // the node's history does not continue this timeline
    bool is_current = false;       // a pass has recorded that the archive was complete at some time since `opened_us`
  };
  // Why the node's newest state cannot be restored.
  struct Problem {
    std::string reason;
    std::uint64_t snapshot_index = 0;  // a new snapshot at or after this index solves the problem; 0 if none does
    bool failed = false;               // a file operation failed
  };

  [[nodiscard]] bool pass_is_due(const Snapshots& snapshots) const;
  [[nodiscard]] Result<std::optional<Problem>> pass(const Snapshots& snapshots);
  [[nodiscard]] Status survey();
  [[nodiscard]] Status open_folder();
  [[nodiscard]] Status notice_changes();
  [[nodiscard]] Status copy_all(const Snapshots& snapshots);
  [[nodiscard]] Status begin_timeline(const Snapshots& snapshots);
  [[nodiscard]] Status copy_segment(const wal::Piece& piece, const Snapshots& snapshots);
  [[nodiscard]] Status copy_committed(Cursor& cursor);
  [[nodiscard]] Status copy_snapshots(const Snapshots& snapshots);
  [[nodiscard]] Status copy_snapshot(const snapshot::SnapshotFile& file);
  [[nodiscard]] std::optional<Problem> find_problem(const Snapshots& snapshots) const;

  [[nodiscard]] bool confirmed_since_open() const { return offer_.confirmed.asked_us > state_->opened_us; }
  [[nodiscard]] bool awaits_first_snapshot() const;
  [[nodiscard]] wal::Position first_unarchived() const;
  [[nodiscard]] Status progress();
  void report(const std::optional<Problem>& problem);
  void report_losses();

  FileSystem& node_files_;
  FileSystem& archive_files_;
  ArchiveFeed& feed_;
  const Options options_;
  const Warn warn_;
  std::atomic<bool> stopping_ = false;

  std::uint64_t now_us_ = 0;  // the time at which the current `step` call began
  ArchiveFeed::Offer offer_;  // what the feed offered when the current `step` call began
  ArchiveFolder folder_;
  std::optional<FolderState> state_;  // unset while the archive folder still has to be opened
  std::uint64_t retry_us_ = 0;        // no pass before this time
  std::uint64_t next_interval_us_ = 0;
  std::uint64_t next_survey_us_ = 0;
  std::uint64_t next_recheck_us_ = 0;  // the snapshots in `corrupt_` are not retried before this time
  std::set<std::string> corrupt_;      // paths of the node's snapshots that could not be copied

  local::ArchiveView view_;
  wal::Position restorable_;        // the node's log before this position can be restored
  bool failed_ = false;             // the `failed` flag of the problem that was logged last
  std::uint64_t reported_gap_ = 0;  // the first index after the newest gap that was logged
  std::uint64_t reported_lost_segments_ = 0;
};

}  // namespace redraft::replica
