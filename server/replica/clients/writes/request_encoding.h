#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/replica/group/group.h"
#include "server/replica/group/pieces.h"
#include "server/replica/session.h"
#include "server/replica/state/once.h"
#include "server/replica/subscribers/sessions.h"

// These functions encode sessions and their requests for the Raft log and for the session's arena, the buffer that
// holds its pending requests.

namespace redraft::replica {

// Returns the connection id that identifies the session in log entries.
[[nodiscard]] std::uint64_t connection_of(const Self& self, const Session& session);
// Returns the session that `caller` from a log entry refers to, or null if that client is not connected to this node.
[[nodiscard]] Session* find_caller(const Self& self, Sessions& sessions, const Caller& caller);

// Copies a read's arguments into the session's arena, where they stay until it has run.
inline void keep_arguments(Host& host, Session& session, Pending& read, std::span<const std::string_view> arguments) {
  read.offset = session.arena.size();
  append_in_pieces(host, session.arena, arguments);
  read.size = session.arena.size() - read.offset;
}
// Decodes those arguments. They point into the arena. Returns the read's idempotency key, which is not among them.
inline Once kept_arguments(const Session& session, const Pending& read, std::vector<std::string_view>& arguments) {
  read_arguments({session.arena.data() + read.offset, read.size}, arguments);
  if (!read.has_id) return {};
  const Once once{arguments.back(), session.writer().resp3()};
  arguments.pop_back();
  return once;
}
// Copies a blocking command into the arena as it is logged.
void keep_command(Host& host, Session& session, Pending& pending, const CommandHeader& header,
                  std::span<const std::string_view> arguments);

// Returns the arguments with the session's idempotency key appended. The result points into `with_id`.
[[nodiscard]] std::span<const std::string_view> append_id(const Session& session, Pending& pending,
                                                          std::span<const std::string_view> arguments,
                                                          std::vector<std::string_view>& with_id);

// Returns the arguments to log for a script call. EVALSHA of a script that only this node knows becomes EVAL; `id` is
// then changed, and the result is stored in `replaced`.
[[nodiscard]] std::span<const std::string_view> script_for_log(StateMachine& state, const commands::Command& command,
                                                               std::span<const std::string_view> arguments,
                                                               commands::CommandId& id,
                                                               std::vector<std::string_view>& replaced);

}  // namespace redraft::replica
