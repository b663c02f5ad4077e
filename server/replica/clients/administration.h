#pragma once

#include <span>
#include <string_view>

#include "server/commands/command.h"
#include "server/replica/host.h"
#include "server/replica/session.h"

namespace redraft::replica {

// Writes a line to the server log for a command that changes settings, users or members, or shuts the node down. The
// line names the user, the client's address and the request, but omits passwords and anything that could be a mistyped
// password. Other commands are not logged.
void log_administration(Host& host, const Session& session, const commands::Command& command,
                        std::span<const std::string_view> arguments);

[[nodiscard]] inline bool is_flush(const commands::Command& command) {
  return command.id == commands::CommandId::kFlushall || command.id == commands::CommandId::kFlushdb;
}
// Names the client of such a command in the server log. The Raft log has only the command.
void log_flush(Host& host, const Session& session, const commands::Command& command, std::string_view verb);

}  // namespace redraft::replica
