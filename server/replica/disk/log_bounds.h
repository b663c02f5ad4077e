#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/file_system.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// Limits on the disk space of a node's log. They count the bytes of files, not of commands.
struct LogBounds {
  std::uint64_t bytes = std::uint64_t{320} << 20;  // all files of the log together
  // How much of the log before the newest snapshot is kept for nodes that were down briefly. The smaller limit applies.
  std::uint64_t tail_bytes = std::uint64_t{64} << 20;
  std::uint64_t tail_entries = 10000;
  std::uint64_t wanted_bytes = 0;  // if not 0, `bytes` is only the minimum, and the log may grow to this size
  friend bool operator==(const LogBounds&, const LogBounds&) = default;

  // Returns the bounds that are in force when the disk has `room_bytes` for the log (see `log_room`).
  [[nodiscard]] LogBounds grown_within(std::uint64_t room_bytes) const;
  // Returns a segment size small enough that partly needed segments waste little space.
  [[nodiscard]] std::uint64_t segment_size_max() const;
  // Returns the bytes written between the starts of two snapshots. The log after a snapshot is needed until the next
  // one is finished, which may take as long again.
  [[nodiscard]] std::uint64_t snapshot_interval() const { return bytes / 5 * 2; }
  // Returns the longest interval that fits if `during_snapshot` bytes are written while the next snapshot is taken.
  [[nodiscard]] std::uint64_t longest_interval(std::uint64_t during_snapshot) const {
    return bytes - during_snapshot / 2 * 3;
  }
};

// Returns the size to which the log may grow by default beside `data_bytes` of data.
[[nodiscard]] constexpr std::uint64_t log_bytes_for(std::uint64_t data_bytes) {
  return data_bytes / 2 * 11;
}

// Unless `snapshot-log-bytes` is set, the log may grow until it takes four times `data_bytes` between two snapshots.
// The cost of snapshots per write then does not depend on the size of the data (thesis 5.1.2). `data_bytes` is the size
// in memory, because a snapshot of compressible data is small on disk but costs just as much CPU time.
[[nodiscard]] LogBounds log_bounds(const Values& values, std::uint64_t data_bytes = 0);

// Returns the size to which the log may grow beside snapshots of `snapshot_bytes`. `disk_bytes` is the space that the
// log and the snapshots can use together.
[[nodiscard]] std::uint64_t log_room(std::uint64_t snapshot_bytes, std::uint64_t disk_bytes);
// The same, for the newest snapshot in `directory` and a log that takes `log_bytes` now. Returns 0 after an I/O error.
[[nodiscard]] std::uint64_t log_room(FileSystem& files, const std::string& directory, std::uint64_t log_bytes);

// Lowers the default bounds if the file system of `dir` is too small for them, and returns a message if it did.
[[nodiscard]] std::optional<std::string> fit_log_to_disk(Settings& settings, FileSystem& files);

}  // namespace redraft::replica
