#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/tools/restore/source.h"

namespace redraft::tools {

// Opens a backup: the snapshot of one group, or the directory or stream of several shards.
[[nodiscard]] Result<std::unique_ptr<RestoreSource>> open_backup(FileSystem& files, const std::string& path,
                                                                 const std::string& scratch);

// The origin of one snapshot in a backup.
struct BackedUpGroup {
  std::string group;          // in hex
  std::uint64_t cluster = 0;  // 0 without shards
  std::uint64_t time_ms = 0;
  bool has_keys = false;

  // Returns true if both are of one cluster, or if this group was recovered from the other, or was restored from its
  // state at `earlier` or later.
  [[nodiscard]] bool continues(const BackedUpGroup& earlier) const;
};

// Returns the groups whose snapshots are readable in the regular file or directory `path`. The result is empty if that
// is no backup.
[[nodiscard]] std::vector<BackedUpGroup> groups_in_backup(FileSystem& files, const std::string& path);

}  // namespace redraft::tools
