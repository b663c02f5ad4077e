#pragma once

#include <optional>
#include <span>
#include <string>

namespace redraft::tools {

// The tools for the directory of a node that is not running:
//
//   --check DIR      verifies everything there and changes nothing; 4 when something is damaged. Also a backup's file
//   --dump-log DIR   one line per record of the log; for an archive, one line per command
//   --recover DIR... for a cluster that has lost its majority for good: prints how far each directory goes, and with
//                    --yes-abandon-the-lost-majority makes the first one a cluster of one node
//
// Prints to standard output. The exit status (exit_status.h), or nothing when `arguments` ask for none of these.
[[nodiscard]] std::optional<int> run_offline_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
