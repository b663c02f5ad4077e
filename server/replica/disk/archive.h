#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "raft/types.h"
#include "server/replica/disk/archive_contents.h"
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
  std::vector<std::string> warnings = {};  // about corrupt files that the restore did without
};

// A node starts a new timeline, in a new folder, when its log stops continuing the archived one. The first is 1.
[[nodiscard]] std::string timeline_name(const std::string& node_name, std::uint64_t timeline);
struct Timeline {
  std::string node_name;
  std::uint64_t number = 1;
};
[[nodiscard]] Timeline parse_timeline_name(const std::string& name);

// The folder of one node's archive: `path` itself, or a folder in it. Of that node's timelines it is the newest one
// that begins at or before `target`. kInvalid lists the folders if they belong to several nodes.
[[nodiscard]] Result<std::string> find_archive(FileSystem& files, const std::string& path,
                                               const RestoreTarget& target = {});

// Fills a new cluster from the newest intact snapshot before the target and the log after it. kInvalid: the target is
// outside the restorable ranges, which the message lists. kCorrupt names the file that is corrupt or missing. After an
// error `cluster` must be discarded.
[[nodiscard]] Result<RestoredPoint> restore_archive(FileSystem& files, const std::string& folder,
                                                    const RestoreTarget& target, NewCluster& cluster);

// Visits every readable entry once, in order and across gaps. Returns one sentence for each corrupt log file.
[[nodiscard]] std::vector<std::string> scan_archive(FileSystem& files, const ArchiveContents& contents,
                                                    const EntryVisitor& visitor);

struct ArchiveReport {
  std::vector<std::string> lines;
  std::vector<std::string> damage;      // empty if all files are intact and the newest entry can be restored
  std::vector<RestorableRange> ranges;  // oldest first
};
// Reads every byte.
[[nodiscard]] Result<ArchiveReport> report_archive(FileSystem& files, const std::string& folder);

}  // namespace redraft::replica
