#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/archive_view.h"
#include "server/replica/disk/archive/archive_log.h"
#include "server/replica/disk/archive/archive_manifest.h"
#include "wal/piece.h"

namespace redraft::replica {

struct ArchivedSnapshot {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  std::uint64_t clock_ms = 0;
  std::string path = {};
};

using local::RestorableRange;
// Formats a range as "from 2026-01-31T12:00:00.000Z (index 5) to 2026-01-31T13:00:00.000Z (index 90)".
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
  std::vector<ArchivedLog> logs;            // sorted by first index; the files may overlap
  std::vector<wal::Piece> legacy;           // the log files of archive format 1
  std::vector<Unreadable> unreadable;       // snapshots whose header cannot be read
  std::uint64_t origin_ms = 0;              // the log's earliest clock value; 0 unless entry 1 is archived

  [[nodiscard]] static Result<ArchiveContents> list(FileSystem& files, const std::string& folder);

  void add(ArchivedLog log);
  void add(ArchivedSnapshot snapshot);
  // Sets `origin_ms` if it is not known yet.
  void read_origin(FileSystem& files);

  // Returns the highest log index in any file, or 0 if there is none. `last_index`, `runs` and `ranges` ignore the
  // files in `legacy`.
  [[nodiscard]] std::uint64_t last_index() const;
  // Merges the log files into maximal runs of consecutive entries, oldest first. The results have no `path`.
  [[nodiscard]] std::vector<ArchivedLog> runs() const;
  // Returns the ranges that can be restored, oldest first. Neighbouring ranges are separated by a gap.
  [[nodiscard]] std::vector<RestorableRange> ranges(const ArchiveManifest::IdleTimes& idle_until_ms) const;

  // Returns one message for each file or run of entries that `manifest` lists and the folder lacks.
  [[nodiscard]] std::vector<std::string> missing(const ArchiveManifest& manifest) const;
};

}  // namespace redraft::replica
