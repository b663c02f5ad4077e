#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/file_system.h"
#include "base/result.h"
#include "wal/data_directory.h"

namespace redraft::replica {

// Recognizes a data directory that was copied file by file (storage-faults row 16). The file `stamp` records what the
// file system knows about that same file, and what no copy preserves. A directory without a stamp, such as one of
// release 0.6.0, counts as an original. Not thread-safe.
class DirectoryStamp {
 public:
  DirectoryStamp(FileSystem& files, std::string directory) : files_(files), directory_(std::move(directory)) {}

  // Call this once, before anything in the directory is written but `identity`. If the directory is a copy, every later
  // start finds that too, until `renew` is called.
  [[nodiscard]] Status examine(const wal::Identity& identity);
  [[nodiscard]] bool is_copy() const { return is_copy_; }
  // The Unix time of `examine`, by the file system's clock.
  [[nodiscard]] std::uint64_t examined_at_s() const { return examined_at_ns_ / 1'000'000'000; }

  // Declares the directory an original. The stamp becomes a new file, so that an earlier stamp that is later written
  // over it does not match. On a full disk the present file is kept.
  [[nodiscard]] Status renew(const wal::Identity& identity);

 private:
  [[nodiscard]] std::string path() const { return directory_ + "/stamp"; }
  [[nodiscard]] Result<bool> log_was_overwritten(const FileStatus& stamp) const;
  [[nodiscard]] Status replace(const wal::Identity& identity);
  [[nodiscard]] Status describe_itself(const std::string& file, const wal::Identity& identity);

  FileSystem& files_;
  std::string directory_;
  bool is_supported_ = false;
  bool is_copy_ = false;
  std::uint64_t examined_at_ns_ = 0;
};

}  // namespace redraft::replica
