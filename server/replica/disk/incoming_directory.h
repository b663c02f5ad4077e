#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/file_system.h"
#include "base/result.h"
#include "wal/data_directory.h"

namespace redraft::replica {

// A restored data directory that a waiting node receives from redraft-admin, in the folder `incoming` of its own
// directory (docs/internals/decisions/0028-restore-over-the-network.md). The tool describes each restore by a line of
// text, the record. Its file is renamed at each stage, so the name tells how far the restore has come.
class IncomingDirectory {
 public:
  static constexpr const char* kVerifiedRecord = "/incoming/verified";  // complete, and may still be discarded
  static constexpr const char* kInstalledRecord = "/restoring";         // the node runs on the restored data
  static constexpr const char* kFinishedRecord = "/restored";           // the tool has seen a healthy cluster

  struct Step {
    enum class Kind : std::uint8_t {
      kBegin,    // discards what was received before, and expects files of `number` bytes in total
      kWrite,    // appends `bytes` to the file `name`, which has `number` bytes so far
      kVerify,   // checks that the files are a sound directory of node `number`, and stores the record `bytes`
      kInstall,  // makes the next start use the files, if their record is `bytes`
      kFinish,   // marks the installed restore as finished
      kDiscard,
    };
    Kind kind = Kind::kDiscard;
    std::uint64_t number = 0;
    std::string name = {};
    std::string bytes = {};
  };

  // `path` is the node's data directory.
  IncomingDirectory(FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}

  // A failed kWrite or kVerify discards all files. A kInstall that fails with kInvalid has changed nothing, and after
  // any other error only the next start shows whether it took effect.
  [[nodiscard]] Status execute(const Step& step);

  // Completes an installation, or else discards the files if the node has a cluster. Call it at each start, before
  // anything else in the directory is opened. It may be interrupted at any point.
  [[nodiscard]] Status settle(wal::DataDirectory& directory);

 private:
  [[nodiscard]] Status begin(std::uint64_t bytes);
  [[nodiscard]] Status write(const Step& step);
  [[nodiscard]] Status close_file();
  [[nodiscard]] Status verify(std::uint64_t node, std::string_view record);
  [[nodiscard]] Status install(std::string_view record);
  [[nodiscard]] Status discard();
  [[nodiscard]] Status remove_own_files();
  [[nodiscard]] Status move_files(wal::DataDirectory& directory);
  [[nodiscard]] Status remove_files_in(const std::string& folder);
  [[nodiscard]] Status rename_record(const char* from, const char* to);
  [[nodiscard]] std::string incoming() const { return path_ + "/incoming"; }

  FileSystem& files_;
  std::string path_;
  bool receiving_ = false;
  std::uint64_t missing_bytes_ = 0;
  std::unique_ptr<File> file_;  // the file that is being written
  std::string file_name_;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t unsynced_bytes_ = 0;
};

}  // namespace redraft::replica
