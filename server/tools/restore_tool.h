#pragma once

#include <optional>
#include <span>
#include <string>

namespace redraft::tools {

// Runs --restore if the arguments ask for it. The tool turns a backup or an archive into the data directory of a new
// cluster's first node. Returns the exit status (exit_status.h).
[[nodiscard]] std::optional<int> run_restore_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
