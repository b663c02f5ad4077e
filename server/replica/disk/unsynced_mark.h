#pragma once

#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "wal/two_slot_file.h"

namespace redraft::replica {

// The file D/unsynced, which records the boot of the machine whose page cache has writes that were acknowledged before
// they were synced. Such writes survive the end of this process but not a reboot. Not thread-safe.
class UnsyncedMark {
 public:
  [[nodiscard]] static Result<UnsyncedMark> open(FileSystem& files, const std::string& directory);
  // Returns true if the machine has rebooted since the mark was set, so that the end of the log may be missing.
  [[nodiscard]] bool lost() const { return lost_; }
  // The change is durable when these return. They do nothing if the mark already has that value.
  [[nodiscard]] Status set() { return write(boot_); }
  [[nodiscard]] Status clear() { return write(""); }

 private:
  UnsyncedMark(wal::TwoSlotFile file, std::string boot, bool lost)
      : file_(std::move(file)), boot_(std::move(boot)), lost_(lost) {}
  [[nodiscard]] Status write(const std::string& boot);

  wal::TwoSlotFile file_;
  std::string boot_;
  bool lost_;
};

}  // namespace redraft::replica
