#pragma once

#include "base/result.h"

namespace redraft::client {

// From now on, SIGINT, SIGTERM, SIGHUP and SIGPIPE do not end the process. A command that must undo something before it
// ends calls this function, and then `check_interrupted` regularly.
void defer_interruptions();
// Fails if one of those signals has arrived.
[[nodiscard]] Status check_interrupted();
// Sleeps between two polls of a server, and then calls `check_interrupted`.
[[nodiscard]] Status pause_briefly();

}  // namespace redraft::client
