#pragma once

#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "wal/two_slot_file.h"

namespace redraft::replica {

// Manages the file `unsynced` in the data directory. While the page cache holds writes that were acknowledged but not
// synced, the file records the machine's boot id. Such writes survive the end of this process but not a reboot. Not
// thread-safe.
class UnsyncedMark {
 public:
  [[nodiscard]] static Result<UnsyncedMark> open(FileSystem& files, const std::string& directory);
  // Returns true if the machine has rebooted since the mark was set, so that the end of the log may be missing.
  [[nodiscard]] bool lost() const { return lost_; }
  // `set` and `clear` change the mark durably before they return. They do nothing if the mark is already in that state.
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
