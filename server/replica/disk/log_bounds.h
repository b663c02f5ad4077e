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
  friend bool operator==(const LogBounds&, const LogBounds&) = default;

  // Returns a segment size small enough that partly needed segments waste little space.
  [[nodiscard]] std::uint64_t segment_size_max() const;
  // Returns the bytes written between the starts of two snapshots. The log after a snapshot is needed until the next
  // one is finished, which may take as long again.
  [[nodiscard]] std::uint64_t snapshot_interval() const { return bytes / 5 * 2; }
};
[[nodiscard]] LogBounds log_bounds(const Values& values);

// Lowers the default bounds if the file system of `dir` is too small for them, and returns a message if it did.
[[nodiscard]] std::optional<std::string> fit_log_to_disk(Settings& settings, FileSystem& files);

}  // namespace redraft::replica
