#pragma once

#include <sys/types.h>

#include <memory>
#include <string>

#include "base/result.h"
#include "base/unique_fd.h"
#include "server/tools/console.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

// A private directory in TMPDIR. A child process deletes it when this process ends, even by SIGKILL, because it holds a
// copy of all data.
class ScratchDirectory {
 public:
  // Call it while this process has no other thread and no connection.
  [[nodiscard]] static Result<std::unique_ptr<ScratchDirectory>> create();
  ~ScratchDirectory();
  ScratchDirectory(const ScratchDirectory&) = delete;
  ScratchDirectory& operator=(const ScratchDirectory&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  ScratchDirectory() = default;

  std::string path_;
  UniqueFd lifeline_;  // a pipe, for whose end the child waits
  pid_t cleaner_ = 0;
};

// The SOURCE of a restore over the network. A repeated command needs only its fingerprint, so archives are read on
// demand.
class LazySource {
 public:
  // Copies standard input, a pipe or a device into `scratch`.
  [[nodiscard]] static Result<LazySource> open(SourceOptions options, const ScratchDirectory& scratch,
                                               Console& console);

  // The same for the same backup, or for the same archives and target. It tells a repeated command from another one.
  [[nodiscard]] const std::string& fingerprint() const { return fingerprint_; }
  // The result lives as long as this object.
  [[nodiscard]] Result<RestoreSource*> read();

 private:
  SourceOptions options_;
  std::unique_ptr<FileSystem> files_;
  std::unique_ptr<RestoreSource> data_;
  std::string fingerprint_;
};

}  // namespace redraft::tools
