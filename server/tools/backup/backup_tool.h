#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "server/tools/backup/backup_manifest.h"
#include "server/tools/progress.h"
#include "server/tools/tool_options.h"

namespace redraft::tools {

struct BackupOptions {
  client::ServerAddress server;
  std::string path;             // "-" means standard output
  std::uint64_t rate_mb = 100;  // megabytes per second; 0 means no limit
  bool allow_stale = false;
  Progress progress = {};
  bool single_shard = false;  // back up only the shard of `server`
  bool replace = false;       // replace even the backup of another cluster
};

struct BackupSummary {
  std::uint64_t index = 0;  // 0 for a backup of several shards
  std::uint64_t bytes = 0;
  std::vector<BackupManifest::Shard> shards = {};
  [[nodiscard]] std::string text() const;
};

// Takes a backup from any node. The output is a snapshot in the format of the data directory
// (docs/internals/snapshot-format.md). It gets its name only once it is complete, verified and durable. For a
// cluster with several shards, it has a snapshot of each shard and a manifest, as one stream or in a directory.
[[nodiscard]] Result<BackupSummary> back_up(const client::Login& login, const BackupOptions& options);

// Runs --backup if the arguments ask for it. Returns the exit status, which is 0 on success.
[[nodiscard]] std::optional<int> run_backup_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
