#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/archive_view.h"
#include "server/replica/disk/archive_log.h"
#include "server/replica/disk/archive_manifest.h"
#include "wal/piece.h"

namespace redraft::replica {

struct ArchivedSnapshot {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  std::uint64_t clock_ms = 0;
  std::string path = {};
};

using local::RestorableRange;
// Like "from 2026-01-31T12:00:00.000Z (index 5) to 2026-01-31T13:00:00.000Z (index 90)".
[[nodiscard]] std::string describe(const RestorableRange& range);

// The files of one archive folder, as far as their names and headers tell.
struct ArchiveContents {
  struct Unreadable {
    std::string path;
    std::uint64_t index = 0;
    Error error;
  };

  std::string folder;
  std::vector<ArchivedSnapshot> snapshots;  // oldest first
  std::vector<ArchivedLog> logs;            // by first index; they may overlap
  std::vector<wal::Piece> legacy;           // the log files of format 1
  std::vector<Unreadable> unreadable;       // snapshots whose header cannot be read
  std::uint64_t origin_ms = 0;              // the first clock in the log, if the archive has the log from entry 1

  [[nodiscard]] static Result<ArchiveContents> list(FileSystem& files, const std::string& folder);

  void add(ArchivedLog log);
  void add(ArchivedSnapshot snapshot);
  // Sets `origin_ms` if it is not known yet.
  void read_origin(FileSystem& files);

  // The highest index of any file; 0 if there is none. This and the following functions ignore `legacy`.
  [[nodiscard]] std::uint64_t last_index() const;
  // The maximal sequences of consecutive entries, oldest first, without paths.
  [[nodiscard]] std::vector<ArchivedLog> runs() const;
  // Oldest first. There is a gap between any two.
  [[nodiscard]] std::vector<RestorableRange> ranges(const ArchiveManifest::IdleTimes& idle_until_ms) const;

  // One sentence for each thing that `manifest` lists and the folder lacks.
  [[nodiscard]] std::vector<std::string> missing(const ArchiveManifest& manifest) const;
};

}  // namespace redraft::replica
