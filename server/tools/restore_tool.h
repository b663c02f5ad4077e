#pragma once

#include <optional>
#include <span>
#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/archive.h"

namespace redraft::tools {

struct RestoreOptions {
  std::string source;  // a backup, an archive, or "-" for standard input
  std::string directory;
  raft::NodeId node{1};
  replica::RestoreTarget target;
  std::uint32_t shard = 0;  // of a backup of several shards

  // Sets --dir, --node-id, --shard, --to-index or --to-time from its text.
  [[nodiscard]] Status set(const std::string& name, const std::string& value);
};

struct RestoreSummary {
  std::string cluster_id;
  replica::RestoredPoint point;
  std::string text;  // the result in a sentence
};

// Turns a backup or an archive into the data directory of a new cluster's first node. Prints warnings to standard
// error.
[[nodiscard]] Result<RestoreSummary> restore(FileSystem& files, const RestoreOptions& options);

// Runs --restore if the arguments ask for it. Returns the exit status (exit_status.h).
[[nodiscard]] std::optional<int> run_restore_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
