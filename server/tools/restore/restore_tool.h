#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

struct RestoreOptions {
  SourceOptions source;
  RestoreDestination to;
  std::uint32_t shard = 0;  // restore only this shard of the plan

  // Sets --dir, --node-id, --shard or an option of the source from its text.
  [[nodiscard]] Status set(const std::string& name, const std::string& value);
};

struct OfflineRestore {
  struct Group {
    std::uint32_t shard = 0;  // 0 without shards
    std::string directory;
    RestoreSummary summary;
  };
  std::vector<Group> groups;
  std::vector<std::string> lines;     // the plan, the result and the next steps
  std::vector<std::string> warnings;  // corrupt files that were bypassed, and a shard that was restored alone
};

// Turns a backup or archives into the data directory of a new cluster's first node. With several shards and no choice
// among them, that directory gets a data directory shard-N for each, or none of them after a failure.
[[nodiscard]] Result<OfflineRestore> restore(FileSystem& files, const RestoreOptions& options);

// Copies standard input, a pipe or a device to the file `path`.
[[nodiscard]] Status spool(FileSystem& files, const std::string& source, const std::string& path);

// Runs --restore if the arguments ask for it. Returns the exit status (exit_status.h).
[[nodiscard]] std::optional<int> run_restore_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
