#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/little_endian.h"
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

// The arena holds a read's arguments until it has run: their number, and each argument after its size. The numbers have
// a fixed width, because every read is decoded twice.
void keep_long_arguments(Host& host, std::string& arena, std::size_t size, std::span<const std::string_view> arguments);
inline void keep_arguments(Host& host, Session& session, Pending& read, std::span<const std::string_view> arguments) {
  constexpr std::size_t kShortMax = 512;
  std::size_t size = sizeof(std::uint64_t);
  for (const std::string_view argument : arguments) size += sizeof(std::uint64_t) + argument.size();
  read.offset = session.arena.size();
  read.size = size;
  if (size > kShortMax || read.offset + size > kPayloadMax) {
    return keep_long_arguments(host, session.arena, size, arguments);
  }
  std::array<char, kShortMax> bytes;
  store_little<std::uint64_t>(bytes.data(), arguments.size());
  char* to = bytes.data() + sizeof(std::uint64_t);
  for (const std::string_view argument : arguments) {
    store_little<std::uint64_t>(to, argument.size());
    to = std::copy(argument.begin(), argument.end(), to + sizeof(std::uint64_t));
  }
  session.arena.append(bytes.data(), size);
}
// Decodes those arguments. They point into the arena. Returns the read's idempotency key, which is not among them.
[[gnu::always_inline]] inline Once kept_arguments(const Session& session, const Pending& read,
                                                  std::vector<std::string_view>& arguments) {
  const char* from = session.arena.data() + read.offset;
  if (const auto count = load_little<std::uint64_t>(from); count != arguments.size()) arguments.resize(count);
  from += sizeof(std::uint64_t);
  for (std::string_view& argument : arguments) {
    argument = {from + sizeof(std::uint64_t), load_little<std::uint64_t>(from)};
    from = argument.data() + argument.size();
  }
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

class Group;
// Returns the script that a proxied client calls, if the replicated cache lacks it. `replicate_script` adds it there.
[[nodiscard]] std::optional<std::string_view> script_to_replicate(Group& group, const Session& session,
                                                                  const commands::Command& command,
                                                                  std::span<const std::string_view> arguments);
void replicate_script(Group& group, std::string_view body);

}  // namespace redraft::replica
