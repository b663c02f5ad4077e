#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/replica/group/group.h"
#include "server/replica/session.h"
#include "server/replica/subscribers/sessions.h"

// How a session and its requests are represented in the log and in the session's arena.

namespace redraft::replica {

// Returns the session's connection id in the log.
[[nodiscard]] std::uint64_t connection_of(const Self& self, const Session& session);
// Returns the session with this identity in the log, or null if the client is not connected to this node.
[[nodiscard]] Session* find_caller(const Self& self, Sessions& sessions, const Caller& caller);

// Copies the arguments into the session's arena, where they stay until the request has run.
void keep_arguments(Host& host, Session& session, Pending& pending, const CommandHeader& header,
                    std::span<const std::string_view> arguments);

// Returns the arguments with the session's idempotency key appended. They are stored in `with_id`.
[[nodiscard]] std::span<const std::string_view> append_id(const Session& session, Pending& pending,
                                                          CommandHeader& header,
                                                          std::span<const std::string_view> arguments,
                                                          std::vector<std::string_view>& with_id);

// Returns the arguments to log for a script call. EVALSHA of a script that only this node knows becomes EVAL; `id` is
// then changed, and the result is stored in `replaced`.
[[nodiscard]] std::span<const std::string_view> script_for_log(StateMachine& state, const commands::Command& command,
                                                               std::span<const std::string_view> arguments,
                                                               commands::CommandId& id,
                                                               std::vector<std::string_view>& replaced);

}  // namespace redraft::replica
