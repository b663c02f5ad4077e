#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/file_system.h"
#include "base/result.h"

namespace redraft::replica {

// The file that holds the disk space of the disk-reserve directive. It is deleted when a write finds the disk full, so
// that pending writes, a snapshot and log compaction can finish, and is created again once there is enough free space
// (storage-faults row 7). The node accepts no new writes in between. Not thread-safe.
class DiskReserve {
 public:
  // `size` 0: none is wanted.
  DiskReserve(FileSystem& files, std::string directory, std::uint64_t size);

  // Whether a former process left it whole.
  [[nodiscard]] Status find();
  [[nodiscard]] bool whole() const { return size_ == 0 || whole_; }
  // It was given up for lack of space and is not back yet.
  [[nodiscard]] bool spent() const { return spent_; }
  void give_up();
  // One step of making it, about 1 MiB; true when there is nothing to do (now). Never an error: without room it waits.
  [[nodiscard]] bool restore();

 private:
  void remove();

  FileSystem& files_;
  std::string directory_;
  std::string path_;
  std::uint64_t size_;
  std::unique_ptr<File> file_;  // while it is being made
  std::uint64_t filled_ = 0;
  bool whole_ = false;
  bool spent_ = false;
};

}  // namespace redraft::replica
