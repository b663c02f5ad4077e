#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "server/tools/progress.h"
#include "server/tools/tool_options.h"

namespace redraft::tools {

struct ExportOptions {
  client::ServerAddress server;
  std::string path;        // "-" means standard output
  std::string format_for;  // "valkey", "redis-7.0", or empty for the newest Redis
  bool allow_stale = false;
  Progress progress = {};
  bool single_shard = false;  // export only the shard of `server`
};

struct ExportSummary {
  std::uint64_t bytes = 0;
  std::uint64_t shards = 1;             // whose keys the file has
  std::vector<std::string> notes = {};  // about modules and search indexes
  [[nodiscard]] std::string text() const;
};

// Writes the data of all shards at one point in time as an RDB file. The output gets its name only once it is complete,
// verified and durable.
[[nodiscard]] Result<ExportSummary> export_rdb(const client::Login& login, const ExportOptions& options);

// Runs --export if the arguments ask for it. Returns the exit status, which is 0 on success.
[[nodiscard]] std::optional<int> run_export_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
