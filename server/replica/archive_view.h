#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace redraft::replica::local {

// A span of the archive in which every log index and every time can be restored. Times are by the Raft log's clock.
struct RestorableRange {
  std::uint64_t first_index = 0;
  std::uint64_t first_ms = 0;
  std::uint64_t last_index = 0;
  std::uint64_t last_ms = 0;
};

// The state of this node's archive of the log and snapshots (archive-dir), for INFO.
struct ArchiveView {
  bool enabled = false;
  bool starting = true;     // the archive has not been compared with the log yet
  std::string error;        // why the node's newest state cannot be archived or restored; empty if it can
  std::string required_by;  // the systemd units that do not start the node without the archive's volume
  std::string folder;
  std::uint64_t timeline = 0;
  std::vector<RestorableRange> ranges;  // oldest first
  std::uint64_t interval_s = 0;
  std::uint64_t lag_ms = 0;         // time since the end of the newest restorable range
  std::uint64_t behind_bytes = 0;   // bytes of the log that are durable here but cannot be restored yet
  std::uint64_t files = 0;          // files written since startup
  std::uint64_t lost_files = 0;     // files found missing or corrupt since startup
  std::uint64_t lost_segments = 0;  // segments deleted from the log before they were archived
};

}  // namespace redraft::replica::local
