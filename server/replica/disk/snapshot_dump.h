#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "server/commands/rdb/dump_file.h"
#include "server/commands/rdb/extras.h"
#include "server/store/snapshot_key_reader.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::replica {

// Streams a snapshot of this node, either unchanged or converted to an RDB file piece by piece as the caller consumes
// it. The snapshot's file may be deleted meanwhile. The same snapshot always gives the same bytes.
class SnapshotDump {
 public:
  enum class Form : std::uint8_t {
    kRdb,        // omits TTLs of hash fields, which the replication stream that follows must supply
    kRdbAlone,   // includes any TTLs on hash fields, in which case Redis before 7.4 refuses the file
    kValkey,     // like kRdbAlone, in the format of Valkey 9
    kRedis70,    // like kRdb, for a server that has no arrays
    kFunctions,  // an RDB file with the function libraries and no keys
    kOwn         // the unchanged snapshot
  };
  [[nodiscard]] static Result<std::unique_ptr<SnapshotDump>> open(FileSystem& files, const std::string& directory,
                                                                  std::uint64_t index, Form form);

  // Returns up to `size` more bytes. The result is empty during the first pass over the snapshot. Each call reads at
  // most a few megabytes.
  [[nodiscard]] Result<std::string> next(std::size_t size);
  // Returns how much of the snapshot file has been streamed, from 0 to 100.
  [[nodiscard]] std::uint64_t percent() const {
    return (surveyed_ ? reader_->progress() : offset_) * 100 / reader_->key().size;
  }
  // Returns the memory of the values that are being put together. Converting them takes twice as much again.
  [[nodiscard]] std::uint64_t value_bytes() const {
    return keys_.store() != nullptr ? keys_.store()->used_memory() : 0;
  }
  // Returns the kinds of data in the snapshot that Redis 7.0 lacks, even if the form omits them. Valid at the end.
  [[nodiscard]] rdb::Extras extras() const;
  // Returns true when all bytes have been returned.
  [[nodiscard]] bool ended() const { return ended_ && (form_ == Form::kOwn || file_.size() == 0); }

 private:
  SnapshotDump(std::unique_ptr<snapshot::SnapshotReader> reader, Form form);
  [[nodiscard]] Result<std::string> next_as_is(std::size_t size);
  [[nodiscard]] Status survey(const snapshot::Chunk* chunk);
  [[nodiscard]] Status write(const snapshot::Chunk* chunk);
  void begin();

  std::unique_ptr<snapshot::SnapshotReader> reader_;
  const Form form_;
  std::uint64_t offset_ = 0;  // the read position for Form::kOwn
  rdb::DumpFile file_;
  store::SnapshotKeyReader keys_;
  bool surveyed_ = false;
  bool begun_ = false;
  bool ended_ = false;
};

}  // namespace redraft::replica
