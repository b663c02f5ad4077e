#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/archive_contents.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::replica {

// The folder that a node archives to: adds, verifies and deletes its files. A file gets its name when it is complete,
// durable and has been read back. A file that turns out corrupt is renamed to *.corrupt, and the call fails.
class ArchiveFolder {
 public:
  // Long operations call this regularly, and end with its error.
  using Progress = std::function<Status()>;
  ArchiveFolder(FileSystem& files, std::uint64_t interval_ms, Progress progress)
      : files_(files), interval_ms_(interval_ms), progress_(std::move(progress)) {}

  // Creates the folder if necessary, lists it, and removes temporary files.
  [[nodiscard]] Status open(const std::string& path);
  [[nodiscard]] const ArchiveContents& contents() const { return contents_; }
  [[nodiscard]] std::vector<RestorableRange> ranges() const;
  // One sentence for each loss that the manifest showed at `open`.
  [[nodiscard]] const std::vector<std::string>& missing_at_open() const { return missing_at_open_; }
  [[nodiscard]] std::uint64_t files_written() const { return files_written_; }

  struct Changes {
    bool any = false;
    std::vector<std::string> lost;  // names
  };
  // Lists the folder and compares it with the contents that this object knows.
  [[nodiscard]] Result<Changes> changes();
  // A cheap test for an unmounted or emptied volume.
  [[nodiscard]] bool manifest_exists() const;

  // Identifies an entry. A snapshot knows no checksum of its last entry, and a configuration has no clock.
  struct Fingerprint {
    std::uint64_t index = 0;
    std::uint64_t term = 0;
    std::uint64_t clock_ms = 0;
    std::optional<std::uint32_t> crc = {};

    [[nodiscard]] static Fingerprint of(const raft::Entry& entry);
    [[nodiscard]] bool matches(const Fingerprint& other) const;
  };
  // Whether the archive has another entry or snapshot at that index.
  [[nodiscard]] Result<bool> conflicts_with(const Fingerprint& fingerprint);
  [[nodiscard]] const ArchivedLog* log_with(std::uint64_t index) const;

  // Adds a committed entry to the current log file, unless the archive has its index already. Call `finish_log` before
  // an entry that does not follow the last one.
  [[nodiscard]] Status append(const raft::Entry& entry);
  [[nodiscard]] bool continues_log(const raft::Entry& entry) const;
  [[nodiscard]] Status finish_log();
  // Copies the snapshot unless the archive has the same bytes. kCorrupt if the source cannot be read or verified.
  [[nodiscard]] Status add(snapshot::SnapshotReader& source);
  // Removes what a failed call has left.
  void discard_unfinished();

  // Reads back about `budget` bytes of the files that the newest state needs, and as much of the older ones. The first
  // call after `open` reads all of the former.
  [[nodiscard]] Status scrub(std::uint64_t budget);

  // The index of the oldest snapshot that `keep_ms` of history need; 0 if there is not that much history.
  [[nodiscard]] std::uint64_t retention_horizon(std::uint64_t keep_ms) const;
  // Writes the manifest, and deletes the files before the snapshot at `horizon`. `idle_until_ms`, unless 0, is a time
  // up to which no entry after the newest one was acknowledged.
  [[nodiscard]] Status commit(std::uint64_t idle_until_ms, std::uint64_t horizon);

 private:
  // The progress of reading back a set of files in turn.
  struct Scrub {
    bool paced = true;
    std::int64_t credit = 0;          // bytes that may still be read
    std::set<std::string> done = {};  // paths
  };

  [[nodiscard]] std::string path_of(const std::string& name) const { return contents_.folder + "/" + name; }
  [[nodiscard]] Status copy(snapshot::SnapshotReader& source, const std::string& path);
  [[nodiscard]] Status verify(const ArchivedLog& log);
  [[nodiscard]] Status verify_snapshot(const std::string& path);
  [[nodiscard]] Status continue_scrub(Scrub& scrub, std::uint64_t budget, std::uint64_t first, std::uint64_t end);
  [[nodiscard]] Status rename_temporary(const std::string& name);
  [[nodiscard]] Error quarantine(const std::string& path, Error error);
  [[nodiscard]] std::vector<std::string> forget_before(std::uint64_t horizon);
  [[nodiscard]] Status write_manifest();

  FileSystem& files_;
  const std::uint64_t interval_ms_;
  const Progress progress_;
  ArchiveContents contents_;
  ArchiveManifest::IdleTimes idle_until_ms_;
  std::set<std::string> names_;  // of the snapshots and log files that should be in the folder
  std::vector<std::string> missing_at_open_;
  std::uint64_t files_written_ = 0;
  std::optional<ArchivedLogWriter> writer_;
  std::vector<Fingerprint> fingerprints_;  // of the log file that was compared last

  Scrub newest_scrub_;
  Scrub history_scrub_;
  std::uint64_t bytes_read_ = 0;  // of the file that is being scrubbed
  std::string unreadable_path_;
  int read_failures_ = 0;  // of that file, in a row
};

}  // namespace redraft::replica
