#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "raft/types.h"
#include "server/replica/disk/archive/archive_contents.h"
#include "server/replica/disk/new_cluster.h"

// Finds, restores and checks an archive (docs/operate/backup.md).
namespace redraft::replica {

// The point up to which to restore: the entry at `index`, or the last entry whose clock is not after `time_ms`. If
// neither is set, everything is restored.
struct RestoreTarget {
  std::optional<raft::LogIndex> index;
  std::optional<std::uint64_t> time_ms;  // by the log's clock
};

struct RestoredPoint {
  raft::LogIndex index;
  std::uint64_t clock_ms = 0;
  bool certain = true;                     // all restored entries are known to be committed
  std::vector<std::string> warnings = {};  // one message for each corrupt file that the restore could bypass
};

// Returns the folder name of one of a node's timelines, which are numbered from 1. A node starts a new timeline when
// its Raft log no longer continues the archived log.
[[nodiscard]] std::string timeline_name(const std::string& node_name, std::uint64_t timeline);
struct Timeline {
  std::string node_name;
  std::uint64_t number = 1;
};
[[nodiscard]] Timeline parse_timeline_name(const std::string& name);

// Returns true if the folder `path` has any file of an archive.
[[nodiscard]] bool is_archive(FileSystem& files, const std::string& path);
// Returns true if the timeline in `folder` begins after `target`.
[[nodiscard]] bool begins_after(FileSystem& files, const std::string& folder, const RestoreTarget& target);

// Returns the archive folder to restore from, which is `path` itself or one of its subfolders. If the node has several
// timelines, the newest timeline that begins at or before `target` is chosen. If the subfolders belong to several
// nodes, fails with kInvalid and lists them.
[[nodiscard]] Result<std::string> find_archive(FileSystem& files, const std::string& path,
                                               const RestoreTarget& target = {});

// Fills a new cluster from the newest intact snapshot before the target and from the log after that snapshot. Fails
// with kInvalid if the target is outside the restorable ranges, which the message lists. Fails with kCorrupt if a
// needed file is corrupt or missing. After an error, `cluster` must be discarded.
[[nodiscard]] Result<RestoredPoint> restore_archive(FileSystem& files, const std::string& folder,
                                                    const RestoreTarget& target, NewCluster& cluster);

// Returns the point that restore_archive would reach, or its error. Of the snapshot it reads only header and footer.
[[nodiscard]] Result<RestoredPoint> find_restore_point(FileSystem& files, const std::string& folder,
                                                       const RestoreTarget& target);

// Visits every readable entry once, in order and across gaps. Returns one sentence for each corrupt log file.
[[nodiscard]] std::vector<std::string> scan_archive(FileSystem& files, const ArchiveContents& contents,
                                                    const EntryVisitor& visitor);

struct ArchiveReport {
  std::vector<std::string> lines;
  std::vector<std::string> damage;      // empty if all files are intact and the newest entry can be restored
  std::vector<RestorableRange> ranges;  // oldest first
};
// Verifies the archive in `folder` by reading every byte of it, and reports what can be restored.
[[nodiscard]] Result<ArchiveReport> report_archive(FileSystem& files, const std::string& folder);

}  // namespace redraft::replica
