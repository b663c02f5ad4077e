#pragma once

#include <optional>

#include "base/result.h"
#include "server/net/exit_status.h"
#include "server/replica/settings/settings.h"

// The steps with which a node and a standalone proxy both begin.

namespace redraft::net {

[[nodiscard]] Status start_log(const replica::Settings& settings);

// Checks that the addresses to listen on exist, leaves for the background if the settings say so, and starts the
// allocator's thread. Call it before any other thread exists. If the process must end, it logs why, and returns the
// status.
[[nodiscard]] std::optional<ExitStatus> begin_process(const replica::Settings& settings);

}  // namespace redraft::net
