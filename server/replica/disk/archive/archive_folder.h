#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/archive/archive_contents.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::replica {

// Adds, verifies and deletes the files in the folder that a node archives to. A new file gets its final name only when
// it is complete, durable and has been read back. A file that turns out to be corrupt is renamed to *.corrupt, and the
// call that found it fails.
class ArchiveFolder {
 public:
  // A callback that long operations call regularly. If it returns an error, the operation aborts with that error.
  using Progress = std::function<Status()>;
  ArchiveFolder(FileSystem& files, std::uint64_t interval_ms, Progress progress)
      : files_(files), interval_ms_(interval_ms), progress_(std::move(progress)) {}

  // Creates the folder if necessary, lists it, and removes temporary files.
  [[nodiscard]] Status open(const std::string& path);
  [[nodiscard]] const ArchiveContents& contents() const { return contents_; }
  [[nodiscard]] std::vector<RestorableRange> ranges() const;
  // Returns one message for each file that the manifest listed but the folder lacked when `open` was called.
  [[nodiscard]] const std::vector<std::string>& missing_at_open() const { return missing_at_open_; }
  [[nodiscard]] std::uint64_t files_written() const { return files_written_; }

  struct Changes {
    bool any = false;
    std::vector<std::string> lost;  // the names of the files that have disappeared
  };
  // Lists the folder and compares it with the contents that this object knows.
  [[nodiscard]] Result<Changes> changes();
  // Checks that the manifest file exists, which is a cheap way to detect an unmounted or emptied volume.
  [[nodiscard]] bool manifest_exists() const;

  // Identifies a log entry, for comparing the node's log with the archive. `crc` is unset for a snapshot's last entry,
  // and `clock_ms` is 0 for a configuration entry.
  struct Fingerprint {
    std::uint64_t index = 0;
    std::uint64_t term = 0;
    std::uint64_t clock_ms = 0;
    std::optional<std::uint32_t> crc = {};

    [[nodiscard]] static Fingerprint of(const raft::Entry& entry);
    [[nodiscard]] bool matches(const Fingerprint& other) const;
  };
  // Returns true if the archive has an entry or a snapshot at the fingerprint's index that does not match it.
  [[nodiscard]] Result<bool> conflicts_with(const Fingerprint& fingerprint);
  [[nodiscard]] const ArchivedLog* log_with(std::uint64_t index) const;

  // Adds a committed entry to the current log file, unless the archive has its index already. Call `finish_log` before
  // an entry that does not follow the last one.
  [[nodiscard]] Status append(const raft::Entry& entry);
  [[nodiscard]] bool continues_log(const raft::Entry& entry) const;
  [[nodiscard]] Status finish_log();
  // Copies the snapshot unless the archive has the same bytes. kCorrupt if the source cannot be read or verified.
  [[nodiscard]] Status add(snapshot::SnapshotReader& source);
  // Gives the folder the file shard-N.txt, which tells operators its shard. Does nothing if `shard` is 0.
  [[nodiscard]] Status label(std::uint32_t shard);
  // Removes the temporary file that a failed call has left behind.
  void discard_unfinished();

  // Verifies about `budget` bytes of the files needed to restore the newest state, and another `budget` bytes of older
  // files. The first call after `open` verifies all files needed for the newest state.
  [[nodiscard]] Status scrub(std::uint64_t budget);

  // Returns the index of the oldest snapshot that is needed to keep `keep_ms` of history, or 0 if the archive does not
  // reach back that far.
  [[nodiscard]] std::uint64_t retention_horizon(std::uint64_t keep_ms) const;
  // Writes the manifest, and deletes the files older than the snapshot at index `horizon`. If `idle_until_ms` is not 0,
  // the cluster had acknowledged no write beyond the newest archived entry by that time.
  [[nodiscard]] Status commit(std::uint64_t idle_until_ms, std::uint64_t horizon);

 private:
  // The progress of one scrub, which verifies a set of files one after another.
  struct Scrub {
    bool paced = true;
    std::int64_t credit = 0;          // bytes that may still be read
    std::set<std::string> done = {};  // paths of the files verified so far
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
  [[nodiscard]] Status write_text(const std::string& name, std::string_view text);

  FileSystem& files_;
  const std::uint64_t interval_ms_;
  const Progress progress_;
  ArchiveContents contents_;
  ArchiveManifest::IdleTimes idle_until_ms_;
  std::set<std::string> names_;  // the snapshots and log files that should be in the folder
  std::vector<std::string> missing_at_open_;
  std::uint64_t files_written_ = 0;
  std::optional<ArchivedLogWriter> writer_;
  std::vector<Fingerprint> fingerprints_;  // the entries of the log file that `conflicts_with` read last

  Scrub newest_scrub_;
  Scrub history_scrub_;
  std::uint64_t bytes_read_ = 0;  // bytes read from the file that is being scrubbed
  std::string unreadable_path_;
  int read_failures_ = 0;  // consecutive I/O errors on `unreadable_path_`
};

}  // namespace redraft::replica
