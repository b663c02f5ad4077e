#pragma once

#include <optional>
#include <span>
#include <string>

namespace redraft::tools {

// Runs the backup tool if the arguments ask for it: --backup HOST:PORT FILE, with redis-cli's options for passwords and
// TLS, and --rate in megabytes per second. Any node can serve the backup. The output is a snapshot in the format of the
// data directory (docs/internals/snapshot-format.md). It gets the name FILE only once it is complete, verified and
// durable; "-" means standard output. Returns the exit status, which is 0 on success.
[[nodiscard]] std::optional<int> run_backup_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
