#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/file_system.h"
#include "base/result.h"
#include "base/unique_fd.h"
#include "server/tools/backup/backup_manifest.h"

namespace redraft::tools {

// Replaces the backup of several shards in a directory, so that the directory holds a whole backup at every instant
// (docs/internals/shard-backups.md). The new files are written beside the old ones, with kNewFileSuffix. They are the
// backup from the moment that their manifest exists.
class BackupDirectory {
 public:
  // `files` must outlive this object.
  BackupDirectory(FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}

  // Locks the directory against other backups, and calls `clean_up`.
  [[nodiscard]] Status open();
  [[nodiscard]] std::string new_shard_path(std::uint32_t shard) const;
  // Makes the new files, which must be durable, the backup.
  [[nodiscard]] Status commit(const BackupManifest& manifest);
  // Gives the files of a committed backup their final names, and deletes those of an uncommitted one.
  [[nodiscard]] Status clean_up();

 private:
  [[nodiscard]] Status remove_shards_not_in(const BackupManifest& manifest);

  FileSystem& files_;
  std::string path_;
  UniqueFd lock_;
};

}  // namespace redraft::tools
