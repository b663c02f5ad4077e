#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"

namespace redraft::replica {

inline constexpr const char* kManifestName = "newest";

// The file `newest` of an archive. It lists what the archive must contain, so that a lost file can be told from a gap
// that the node knew of (docs/internals/wal-format.md, "Archives").
struct ArchiveManifest {
  // Maps the last index of a restorable range to a time up to which no later entry was acknowledged.
  using IdleTimes = std::map<std::uint64_t, std::uint64_t>;

  bool legacy = false;                          // of format 1, which has only `files`
  std::vector<std::string> files;               // names
  std::map<std::uint64_t, std::uint64_t> runs;  // first and last index of consecutive archived entries
  IdleTimes idle_until_ms;
  std::uint64_t interval_ms = 0;  // after which a running node rewrites the file

  [[nodiscard]] std::string encode() const;
  // kCorrupt if the file is corrupt or missing.
  [[nodiscard]] static Result<ArchiveManifest> read(FileSystem& file_system, const std::string& folder);
};

// Empty if the manifest could not be read.
[[nodiscard]] inline ArchiveManifest::IdleTimes idle_times_of(const Result<ArchiveManifest>& manifest) {
  return manifest ? manifest->idle_until_ms : ArchiveManifest::IdleTimes();
}

}  // namespace redraft::replica
