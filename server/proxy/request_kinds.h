#pragma once

#include <cstddef>
#include <string_view>

#include "server/commands/command.h"
#include "server/proxy/connection_state.h"

// Classifies requests by what the proxy may do with them when the leader changes.

namespace redraft::proxy {

// The command is SYNC or PSYNC, after which the node sends a replication stream.
[[nodiscard]] bool asks_for_stream(const commands::Command& command);
// The command can run twice unnoticed: it reads, or it is about the connection.
[[nodiscard]] bool is_repeatable(const commands::Command& command);
// The command is a short read of data, which a shared connection can answer.
[[nodiscard]] bool is_quick_read(const commands::Command& command);
// The command only says how later commands are to run, so restoring the connection's state repeats its effect.
[[nodiscard]] bool prepares(const commands::Command& command);
// For a command that `prepares` and is not queued: whether Redis would accept it.
[[nodiscard]] bool is_valid_in(const ConnectionState& state, const commands::Command& command);
// Without the command, later ones would run in another database, as another user, or with other replies.
[[nodiscard]] bool is_relied_on(const commands::Command& command);
// An error means that nothing has changed, except from a script, which an unknown command may be.
[[nodiscard]] bool is_error_without_effect(const commands::Command& command, std::string_view reply);
// Whether an incomplete request may turn out to be one for which a substitute is sent, such as CLIENT REPLY OFF.
[[nodiscard]] bool may_need_substitute(std::string_view begun, std::size_t missing);

}  // namespace redraft::proxy
