#pragma once

#include <optional>
#include <span>
#include <string>

namespace redraft::tools {

// Runs the export tool if the arguments ask for it: --export HOST:PORT FILE, with redis-cli's options for passwords and
// TLS. Any node can serve the export, which writes its data at one point in time as an RDB file. The output gets the
// name FILE only once it is complete, verified and durable; "-" means standard output. Returns the exit status, which
// is 0 on success.
[[nodiscard]] std::optional<int> run_export_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
