#include "server/proxy/client/reply_matcher.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "resp/number.h"
#include "resp/parser.h"

namespace redraft::proxy {

ReplyMatcher::Verdict ReplyMatcher::take(ConnectionState& state, const commands::Command& command,
                                         std::string_view request, std::string_view part) {
  if (!incomplete())
    return state.concerns(command) ? take_first(state, command, request, part) : Verdict{!state.muted()};
  Verdict verdict;
  if (confirmations_left_ > 0) {
    --confirmations_left_;
  } else {
    verdict = take_element(state, part);
  }
  if (!incomplete()) state.end_request(command);
  return verdict;
}

ReplyMatcher::Verdict ReplyMatcher::take_first(ConnectionState& state, const commands::Command& command,
                                               std::string_view request, std::string_view part) {
  auto parser = resp::RequestParser::without_limits();
  ensure(parser.parse(request) == resp::RequestParser::Outcome::kRequest, "a request is kept until it is answered");
  const bool is_exec = command.id == commands::CommandId::kExec;
  Verdict verdict{.shown = !state.muted()};
  verdict.failed = part.starts_with('-') || (is_exec && (part == "*-1\r\n" || part == "_\r\n"));
  if (verdict.failed) {
    state.fail(command, parser.arguments(), part);
    return verdict;
  }
  if (state.queues(command)) {
    state.apply(command, parser.arguments());
    return verdict;
  }
  if (is_exec) {
    changes_ = state.begin_exec();
    std::ranges::reverse(changes_);
    position_ = 0;
    elements_ = changes_.empty() ? 0 : resp::parse_uint64(part.substr(1, part.find('\r') - 1)).value_or(0);
  } else {
    verdict = run(state, command, parser.arguments());
  }
  if (!incomplete()) state.end_request(command);
  return verdict;
}

ReplyMatcher::Verdict ReplyMatcher::take_element(ConnectionState& state, std::string_view part) {
  const std::size_t position = position_++;
  if (changes_.empty() || changes_.back().position != position) return {.shown = !state.muted()};
  const std::vector<std::string> words = std::move(changes_.back().words);
  changes_.pop_back();
  if (part.starts_with('-')) return {.shown = !state.muted(), .failed = true};
  const std::vector<std::string_view> arguments(words.begin(), words.end());
  return run(state, *commands::find_command(arguments), arguments);
}

// Confirmations of subscriptions are push messages, which CLIENT REPLY does not suppress.
ReplyMatcher::Verdict ReplyMatcher::run(ConnectionState& state, const commands::Command& command,
                                        ConnectionState::Arguments arguments) {
  const std::size_t confirmations = state.confirmations(command, arguments);
  state.run(command, arguments);
  if (confirmations == 0) return {.shown = !state.muted() && ConnectionState::substitute(command, arguments).empty()};
  confirmations_left_ = confirmations - 1;
  return {};
}

}  // namespace redraft::proxy
