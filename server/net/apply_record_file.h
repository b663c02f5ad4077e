#pragma once

#include <cstdint>
#include <string>

#include "server/replica/apply_record.h"

namespace redraft::net {

// Maps the node's ApplyRecord from the file `applying` in the data directory, so that it outlives the process. A record
// from before the machine's last reboot is replaced by a new one, because the file is never synced.
//
// If the file cannot be mapped, a warning is logged and the record lives in ordinary memory: the node works, but cannot
// tell after a crash which command caused it. The caller must hold the directory's lock.
class ApplyRecordFile {
 public:
  explicit ApplyRecordFile(const std::string& directory);
  ~ApplyRecordFile();
  ApplyRecordFile(const ApplyRecordFile&) = delete;
  ApplyRecordFile& operator=(const ApplyRecordFile&) = delete;

  // Starts the record for this process. Call it once, before the record is used. Both arguments come from the data
  // directory's identity.
  void begin_process(std::uint64_t incarnation, std::uint64_t boot);
  [[nodiscard]] replica::ApplyRecord& record() const;

  // Called by the SIGBUS handler, because a write to the mapping can fail on a full copy-on-write file system. If
  // `address` lies in the mapping, this deletes the file, moves the record to ordinary memory and returns true.
  [[nodiscard]] bool detach_after_fault(const void* address) const;

 private:
  struct Contents;

  const std::string path_;
  Contents* contents_ = nullptr;
};

}  // namespace redraft::net
