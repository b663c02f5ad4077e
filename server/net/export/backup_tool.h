#pragma once

#include <optional>
#include <span>
#include <string>

namespace redraft::net {

// Runs the tool when the arguments ask for it: --backup HOST:PORT FILE, redis-cli's options for passwords and TLS, and
// --rate with megabytes a second. Any node will do. The file is a snapshot as a data directory has it
// (docs/internals/snapshot-format.md) with the name that is given here, and has it only when it is whole, was checked
// on the way and is on the disk; "-" is standard output. Returns the exit status, 0 when all is there.
[[nodiscard]] std::optional<int> run_backup_tool(std::span<const std::string> arguments);

}  // namespace redraft::net
