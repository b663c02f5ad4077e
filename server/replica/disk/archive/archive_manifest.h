#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"

namespace redraft::replica {

inline constexpr const char* kManifestName = "newest";

// The manifest of an archive, stored in the file `newest`. It lists what the archive must contain, so that a lost file
// can be distinguished from a gap that the node knew about (docs/internals/wal-format.md, "Archives").
struct ArchiveManifest {
  // Maps the last index of a restorable range to a time up to which no later entry was acknowledged.
  using IdleTimes = std::map<std::uint64_t, std::uint64_t>;

  bool legacy = false;                          // the manifest has format 1, which lists only `files`
  std::vector<std::string> files;               // the names of files that must be in the folder
  std::map<std::uint64_t, std::uint64_t> runs;  // maps the first index of each run of entries to its last
  IdleTimes idle_until_ms;
  std::uint64_t interval_ms = 0;  // how often a running node rewrites the manifest

  [[nodiscard]] std::string encode() const;
  // Reads the manifest in `folder`. Fails with kCorrupt if the file is corrupt or missing.
  [[nodiscard]] static Result<ArchiveManifest> read(FileSystem& file_system, const std::string& folder);
};

// Returns the manifest's `idle_until_ms`, or an empty map if the manifest could not be read.
[[nodiscard]] inline ArchiveManifest::IdleTimes idle_times_of(const Result<ArchiveManifest>& manifest) {
  return manifest ? manifest->idle_until_ms : ArchiveManifest::IdleTimes();
}

}  // namespace redraft::replica
