#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/store/slot_set.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::tools {

// The names of a backup's files end with this until they have replaced the older files (backup_directory.h).
inline constexpr std::string_view kNewFileSuffix = ".new";
inline constexpr std::string_view kNewManifestName = "manifest.new";

// The file that ties the snapshots in a backup of several shards together (docs/internals/shard-backups.md).
struct BackupManifest {
  struct Shard {
    std::uint32_t number = 0;
    std::uint64_t index = 0;
    std::uint64_t bytes = 0;
    std::string digest;  // of the snapshot, in hex
    store::SlotSet slots;

    [[nodiscard]] std::string summary() const;
    // Opens the shard's snapshot. Returns kCorrupt if the file belongs to another shard or backup.
    [[nodiscard]] Result<std::unique_ptr<snapshot::SnapshotReader>> open(FileSystem& files,
                                                                         const std::string& directory) const;
  };

  std::uint64_t id = 0;  // random; it becomes the id of the restored sharded cluster
  std::vector<Shard> shards = {};

  [[nodiscard]] static std::string path(const std::string& directory) { return directory + "/manifest"; }
  [[nodiscard]] static std::string new_path(const std::string& directory) {
    return path(directory).append(kNewFileSuffix);
  }
  [[nodiscard]] static std::string shard_path(const std::string& directory, std::uint32_t shard);
  // Returns kCorrupt if the manifest is missing or corrupt, and kUnsupported for a later version.
  [[nodiscard]] static Result<BackupManifest> read(FileSystem& files, const std::string& directory);

  [[nodiscard]] std::string text() const;
  // Returns the shards' numbers, as in "1, 2, 4".
  [[nodiscard]] std::string numbers() const;
};

// Returns true if `path` is a directory with a manifest or with the snapshot of a shard.
[[nodiscard]] bool is_backup_of_shards(FileSystem& files, const std::string& path);

// Returns N for the name "shard-N".
[[nodiscard]] std::optional<std::uint64_t> shard_in_file_name(std::string_view name);

// Parses the result of SlotSet::text.
[[nodiscard]] std::optional<store::SlotSet> parse_slot_ranges(std::string_view text);

}  // namespace redraft::tools
