#pragma once

#include <cstdint>

#include "server/replica/session_id.h"

namespace redraft::replica {

// The command that is running for a client of this node. `AppliedReplies` sets it for a write, and `Reads` for a
// read.
struct RunningCommand {
  SessionId session = 0;              // 0 if no command runs, or its client is on another node
  bool caching = false;               // CLIENT CACHING preceded the command
  std::uint64_t queued_began_ns = 0;  // the start time of the command that is running inside EXEC
};

}  // namespace redraft::replica
