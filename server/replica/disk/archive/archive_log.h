#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "raft/types.h"

// The log files of an archive. Each holds consecutive committed entries (docs/internals/wal-format.md, "Archives").
namespace redraft::replica {

// Describes an archived log file of consecutive entries. Its name encodes `first`, `last` and `last_ms`.
struct ArchivedLog {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t last_ms = 0;  // the log's clock at the last entry; 0 if no entry here has a clock
  std::string path = {};
};

[[nodiscard]] std::string archived_log_name(const ArchivedLog& log);
[[nodiscard]] std::optional<ArchivedLog> parse_archived_log_name(const std::string& name);

// The log's clock at `entry`, or `previous_ms` if the entry is a configuration, which has no clock.
[[nodiscard]] std::uint64_t clock_of(const raft::Entry& entry, std::uint64_t previous_ms = 0);

// A callback that receives each entry, and returns false to stop the reading.
using EntryVisitor = std::function<bool(const raft::Entry&)>;
// Passes each verified entry to `visitor`. A file that differs from its name or its checksums is kCorrupt.
[[nodiscard]] Status read_archived_log(FileSystem& files, const ArchivedLog& log, const EntryVisitor& visitor);

// Writes one log file under a temporary name.
class ArchivedLogWriter {
 public:
  [[nodiscard]] static Result<ArchivedLogWriter> create(FileSystem& files, const std::string& path);

  // Appends `entry`, whose index must directly follow that of the previously added entry.
  [[nodiscard]] Status add(const raft::Entry& entry);
  // Makes the file durable.
  [[nodiscard]] Status finish();
  [[nodiscard]] const ArchivedLog& log() const { return log_; }

 private:
  ArchivedLogWriter(std::unique_ptr<File> file, const std::string& path);
  [[nodiscard]] Status flush();

  std::unique_ptr<File> file_;
  ArchivedLog log_;
  std::string buffer_;
  std::uint64_t written_ = 0;
  std::uint64_t synced_ = 0;
};

}  // namespace redraft::replica
