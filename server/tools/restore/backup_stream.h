#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/tools/backup/backup_manifest.h"

// The backup of several shards as one file: a heading, the shards' snapshots, the manifest, and the manifest's size
// (docs/internals/shard-backups.md).
namespace redraft::tools {

inline constexpr std::string_view kBackupStreamHeading = "redraft-backup-stream 1\n";
// Returns the bytes that follow the last snapshot.
[[nodiscard]] std::string backup_stream_end(const BackupManifest& manifest);

// Presents a backup that is one file or stream as a read-only file system. The backup of one group is the file
// `name()`, and that of several shards is a directory with that name.
class BackupFile final : public FileSystem {
 public:
  // Copies streamed input to a file without a name in the directory `scratch`, or in TMPDIR if that is empty. `files`
  // must outlive the result.
  [[nodiscard]] static Result<std::unique_ptr<BackupFile>> read(FileSystem& files, const std::string& path,
                                                                const std::string& scratch);

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] bool has_shards() const { return !slices_.contains(name_); }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  bool exists(const std::string& path) override { return slices_.contains(path); }
  Status rename(const std::string& /*from*/, const std::string& /*to*/) override { return unsupported(); }
  Status remove(const std::string& /*path*/) override { return unsupported(); }
  Status make_directories(const std::string& /*path*/) override { return unsupported(); }
  Result<std::vector<std::string>> list(const std::string& /*directory*/) override { return unsupported(); }
  Status sync_directory(const std::string& /*directory*/) override { return unsupported(); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& /*path*/) override { return unsupported(); }
  Result<std::uint64_t> free_bytes(const std::string& /*directory*/) override { return unsupported(); }

 private:
  struct Slice {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
  };
  class SliceFile;

  BackupFile() = default;
  [[nodiscard]] static Error unsupported() { return {ErrorCode::kInvalid, "a backup file can only be read"}; }
  [[nodiscard]] Status spool(FileSystem& files, const std::string& path, const std::string& scratch);
  [[nodiscard]] Result<std::string> read_slice(Slice slice);
  [[nodiscard]] Status find_slices();

  std::string name_;
  std::unique_ptr<File> file_;
  std::map<std::string, Slice> slices_;  // by path
};

}  // namespace redraft::tools
