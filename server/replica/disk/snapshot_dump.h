#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "server/commands/rdb/dump_file.h"
#include "server/store/walked_keys.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::replica {

// A snapshot of this node as an RDB file, made piece by piece while somebody takes it, or as the file it is. The
// snapshot may lose its name meanwhile. The same one always gives the same bytes.
class SnapshotDump {
 public:
  enum class Form : std::uint8_t {
    kRdb,        // a stream of changes follows, which ends the fields of hashes whose time is over
    kRdbAlone,   // their deadlines are in it, if there are any, and Redis before 7.4 refuses it
    kValkey,     // the same for Valkey 9
    kFunctions,  // an RDB file with the function libraries and no keys
    kOwn         // the snapshot as it is
  };
  [[nodiscard]] static Result<std::unique_ptr<SnapshotDump>> open(FileSystem& files, const std::string& directory,
                                                                  std::uint64_t index, Form form);

  // The next bytes, `size` of them at most, but none while the file is looked through for the first time. Each
  // call reads a few megabytes at most.
  [[nodiscard]] Result<std::string> next(std::size_t size);
  // There are no more.
  [[nodiscard]] bool ended() const { return ended_ && (form_ == Form::kOwn || file_.size() == 0); }

 private:
  SnapshotDump(std::unique_ptr<snapshot::SnapshotReader> reader, Form form);
  [[nodiscard]] Result<std::string> next_as_is(std::size_t size);
  [[nodiscard]] Status survey(const snapshot::Chunk* chunk);
  [[nodiscard]] Status write(const snapshot::Chunk* chunk);
  void begin();

  std::unique_ptr<snapshot::SnapshotReader> reader_;
  const Form form_;
  std::uint64_t offset_ = 0;  // in its own form
  rdb::DumpFile file_;
  store::WalkedKeys keys_;
  bool surveyed_ = false;
  bool begun_ = false;
  bool ended_ = false;
};

}  // namespace redraft::replica
