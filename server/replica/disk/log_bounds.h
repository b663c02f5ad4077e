#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/file_system.h"
#include "server/replica/settings.h"

namespace redraft::replica {

// Limits on the disk space of a node's log. They count the bytes of files, not of commands.
struct LogBounds {
  std::uint64_t bytes = std::uint64_t{320} << 20;  // all files of the log together
  // How much of the log before the newest snapshot is kept for nodes that were down briefly. The smaller limit applies.
  std::uint64_t tail_bytes = std::uint64_t{64} << 20;
  std::uint64_t tail_entries = 10000;
  bool grows = false;  // `bytes` is only the minimum; see `grown_to`
  friend bool operator==(const LogBounds&, const LogBounds&) = default;

  // Returns the bounds that are in force when the data set allows a log of `allowed_bytes` (see `log_growth`).
  [[nodiscard]] LogBounds grown_to(std::uint64_t allowed_bytes) const;
  // Returns a segment size small enough that partly needed segments waste little space.
  [[nodiscard]] std::uint64_t segment_size_max() const;
  // Returns the bytes written between the starts of two snapshots. The log after a snapshot is needed until the next
  // one is finished, which may take as long again.
  [[nodiscard]] std::uint64_t snapshot_interval() const { return bytes / 5 * 2; }
};
[[nodiscard]] LogBounds log_bounds(const Values& values);

// Returns the size to which the log may grow beside a snapshot of `snapshot_bytes`. A log of that size takes as many
// bytes between two snapshots as one snapshot has, so the cost of snapshots per write does not depend on the size of
// the data (thesis 5.1.2). `disk_bytes` is the space that the log and the snapshots can use together.
[[nodiscard]] std::uint64_t log_growth(std::uint64_t snapshot_bytes, std::uint64_t disk_bytes);
// The same, for the newest snapshot in `directory` and a log that takes `log_bytes` now. Returns 0 after an I/O error.
[[nodiscard]] std::uint64_t log_growth(FileSystem& files, const std::string& directory, std::uint64_t log_bytes);

// Lowers the default bounds if the file system of `dir` is too small for them, and returns a message if it did.
[[nodiscard]] std::optional<std::string> fit_log_to_disk(Settings& settings, FileSystem& files);

}  // namespace redraft::replica
