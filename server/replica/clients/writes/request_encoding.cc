#include "server/replica/clients/writes/request_encoding.h"

#include "server/commands/scripts.h"
#include "server/replica/group/group.h"
#include "server/replica/state/connection_id.h"

namespace redraft::replica {

std::uint64_t connection_of(const Self& self, const Session& session) {
  return ConnectionId{static_cast<std::uint32_t>(self.boot), static_cast<std::uint32_t>(session.id())}.in_log();
}

Session* find_caller(const Self& self, Sessions& sessions, const Caller& caller) {
  const ConnectionId id = ConnectionId::from_log(caller.connection);
  const bool ours = caller.node == self.node && id.boot == static_cast<std::uint32_t>(self.boot);
  return ours ? sessions.find_numbered(id.number) : nullptr;
}

[[gnu::noinline]] void keep_long_arguments(Host& host, std::string& arena, std::size_t size,
                                           std::span<const std::string_view> arguments) {
  grow_in_pieces(host, arena, arena.size() + size);
  append_little<std::uint64_t>(arena, arguments.size());
  for (const std::string_view argument : arguments) {
    append_little<std::uint64_t>(arena, argument.size());
    append_in_pieces(host, arena, argument);
    if (size > kPayloadMax && !argument.empty()) host.pump();
  }
}

void keep_command(Host& host, Session& session, Pending& pending, const CommandHeader& header,
                  std::span<const std::string_view> arguments) {
  pending.offset = session.arena.size();
  append_in_pieces(host, session.arena, header, arguments);
  pending.size = session.arena.size() - pending.offset;
}

std::span<const std::string_view> append_id(const Session& session, Pending& pending,
                                            std::span<const std::string_view> arguments,
                                            std::vector<std::string_view>& with_id) {
  pending.has_id = true;
  with_id.assign(arguments.begin(), arguments.end());
  with_id.push_back(session.idempotency_key.id());
  return with_id;
}

std::span<const std::string_view> script_for_log(StateMachine& state, const commands::Command& command,
                                                 std::span<const std::string_view> arguments, commands::CommandId& id,
                                                 std::vector<std::string_view>& replaced) {
  const std::string_view body = commands::body_for_log(command, arguments, *state.store(), state.scripts());
  if (body.empty()) return arguments;
  replaced.assign(arguments.begin(), arguments.end());
  id = command.is(commands::kReadonly) ? commands::CommandId::kEvalRo : commands::CommandId::kEval;
  replaced[0] = commands::find_command(id)->name;
  replaced[1] = body;
  return replaced;
}

std::optional<std::string_view> script_to_replicate(Group& group, const Session& session,
                                                    const commands::Command& command,
                                                    std::span<const std::string_view> arguments) {
  if (!session.proxy.active || !group.leading() || !group.takes_writes()) return std::nullopt;
  StateMachine& state = group.state();
  const bool has_body = command.id == commands::CommandId::kEval || command.id == commands::CommandId::kEvalRo;
  const std::string_view body =
      has_body ? arguments[1] : commands::body_for_log(command, arguments, *state.store(), state.scripts());
  const bool is_new =
      has_body ? state.store()->scripts().body(state.scripts().digest_of(body)) == nullptr : !body.empty();
  return is_new ? std::optional(body) : std::nullopt;
}

void replicate_script(Group& group, std::string_view body) {
  const std::array<std::string_view, 2> words{session_change::kScript, body};
  static_cast<void>(group.log({.id = commands::CommandId::kProxySession}, words));
}

}  // namespace redraft::replica
