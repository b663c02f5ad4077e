#include "server/proxy/client/request_kinds.h"

#include "resp/parser.h"
#include "resp/request.h"
#include "server/commands/scripts.h"
#include "server/proxy_protocol/ids.h"
#include "server/proxy_protocol/refusals.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {

using commands::CommandId;

bool asks_for_stream(const commands::Command& command) {
  return command.has(commands::kStartsReplication);
}

bool is_repeatable(const commands::Command& command) {
  if (command.id == CommandId::kFtCursorRead) return false;  // a second run would skip the page whose reply was lost
  if (command.is(commands::kReadonly) || command.id == CommandId::kClientOnce) return true;
  if (command.where != commands::Where::kLocal || command.is(commands::kWrite)) return command.id == CommandId::kWatch;
  if (!command.is(commands::kAdmin) || (command.categories & commands::kConnection) != 0) return true;
  return asks_for_stream(command) || command.id == CommandId::kReplconf || command.id == CommandId::kMonitor;
}

bool may_need_substitute(std::string_view begun, std::size_t missing) {
  constexpr std::string_view kThreeWords = "*3\r\n";
  constexpr std::size_t kSizeMax = 128;
  if (!begun.starts_with('*')) return true;  // an inline request, whose size the parser limits
  return begun.size() + missing <= kSizeMax && (begun.starts_with(kThreeWords) || kThreeWords.starts_with(begun));
}

bool exceeds_limits_before_login(std::string_view begun) {
  return resp::RequestParser().parse(begun) == resp::RequestParser::Outcome::kError;
}

bool begins_with_request(resp::RequestParser& parser, std::string_view bytes) {
  return parser.parse(bytes) == resp::RequestParser::Outcome::kRequest;
}

bool prepares(const commands::Command& command) {
  using enum commands::CommandId;
  return command.id == kMulti || command.id == kDiscard || command.id == kWatch || command.id == kUnwatch ||
         command.id == kClientOnce;
}

bool is_valid_in(const ConnectionState& state, const commands::Command& command) {
  if (state.subscribed() && !state.resp3()) return false;
  return state.in_transaction() == (command.id == commands::CommandId::kDiscard);
}

bool is_relied_on(const commands::Command& command) {
  using enum commands::CommandId;
  return command.id == kSelect || command.id == kAuth || command.id == kHello || command.id == kReset ||
         command.id == kQuit || command.id == CommandId::kClientReply;
}

bool is_error_without_effect(const commands::Command& command, std::string_view reply) {
  if (reply.front() != '-' || protocol::is_in_doubt(reply) || commands::is_script_call(command)) return false;
  return &command != &kUnknownCommand || reply.starts_with("-ERR unknown ") ||
         reply.starts_with("-ERR wrong number ") || reply.starts_with("-EXECABORT ");
}

std::string replace_forgery(const commands::Command& command, std::span<const std::string_view> arguments) {
  if (command.id == CommandId::kClientProxied) return protocol::encode(protocol::Forged{});
  const bool has_id_of_proxy = command.id == CommandId::kClientOnce && protocol::has_proxy_id(arguments[2]);
  return has_id_of_proxy ? resp::encode_request({"CLIENT", "ONCE", "REFUSED"}) : std::string();
}

}  // namespace redraft::proxy
