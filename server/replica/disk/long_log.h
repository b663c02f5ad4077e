#pragma once

#include <cstdint>

#include "base/result.h"
#include "raft/restored.h"
#include "server/replica/disk/log_contents.h"
#include "wal/log.h"

// The log after the newest snapshot can be as large as the data. So that a restart does not need memory for both, most
// payloads of a long log are dropped while it is recovered, and read again when they are applied.

namespace redraft::replica {

// Drops the payloads of commands once `memory_max` bytes of them have been kept. Entries that the node inspects at
// startup keep their payloads.
class PayloadDropper {
 public:
  explicit PayloadDropper(std::uint64_t memory_max) : memory_left_(memory_max) {}
  // Call it with each entry as the log is read.
  void operator()(raft::Entry& entry);

 private:
  std::uint64_t memory_left_;
};

// Reads an entry from the log. The error is kNotFound if the log no longer has it.
[[nodiscard]] Result<raft::Entry> read_entry(wal::Log& log, const EntryPlaces& places, raft::LogIndex index);

// Reads the dropped payloads again that Raft needs in memory, which are those of uncommitted entries. Sets
// `on_disk_index` and `applied_index` for the other entries, which the caller must apply from the disk.
[[nodiscard]] Status reload_uncommitted(raft::Restored& restored, wal::Log& log, const EntryPlaces& places);

}  // namespace redraft::replica
