#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "resp/parser.h"
#include "server/commands/command.h"
#include "server/proxy/client/connection_state.h"

// Classifies requests by what the proxy may do with them when the leader changes.

namespace redraft::proxy {

// Returns kUnknownCommand for a request that is not in the command table, or has a wrong number of arguments.
[[nodiscard]] inline const commands::Command& command_of(std::span<const std::string_view> arguments) {
  const commands::Command* const command = commands::find_command(arguments);
  return command != nullptr && commands::arity_fits(*command, arguments.size()) ? *command : kUnknownCommand;
}
// Returns true for SYNC and PSYNC, after which the node sends a replication stream.
[[nodiscard]] bool asks_for_stream(const commands::Command& command);
// Returns true if running the command twice is harmless, because it only reads or only affects the connection.
[[nodiscard]] bool is_repeatable(const commands::Command& command);
// Returns true for commands such as MULTI and WATCH, which only determine how later commands run. Restoring the
// connection's state at a new leader repeats their effect.
[[nodiscard]] bool prepares(const commands::Command& command);
// Returns whether Redis would accept the command in this state. Only for a command for which `prepares` is true and
// that is not queued in a transaction.
[[nodiscard]] bool is_valid_in(const ConnectionState& state, const commands::Command& command);
// Returns true if skipping the command would make later commands run in another database, as another user, or with
// different replies.
[[nodiscard]] bool is_relied_on(const commands::Command& command);
// Returns true if `reply` is an error that proves that the command changed nothing. A script may fail after writing,
// and an unknown command may be a script call.
[[nodiscard]] bool is_error_without_effect(const commands::Command& command, std::string_view reply);
// Whether an incomplete request may turn out to be one for which a substitute is sent, such as CLIENT REPLY OFF.
[[nodiscard]] bool may_need_substitute(std::string_view begun, std::size_t missing);
// Returns true if the beginning of a request is larger than a node allows before the client has authenticated.
[[nodiscard]] bool exceeds_limits_before_login(std::string_view begun);
// Returns true if the bytes begin with a complete request, which `parser` then describes.
[[nodiscard]] bool begins_with_request(resp::RequestParser& parser, std::string_view bytes);

// Returns a request that every leader refuses if a client has sent one that only the proxy may send, and otherwise an
// empty string.
[[nodiscard]] std::string replace_forgery(const commands::Command& command,
                                          std::span<const std::string_view> arguments);

}  // namespace redraft::proxy
