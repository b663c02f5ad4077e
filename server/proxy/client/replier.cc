#include "server/proxy/client/replier.h"

#include <algorithm>

#include "base/check.h"
#include "resp/writer.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

using commands::CommandId;
using protocol::is_in_doubt;
using protocol::is_misrouted;
using protocol::without_mark;

bool Replier::answer_front(std::string_view reply) {
  ensure(requests_.any_in_flight(), "a reply that is no push message has a request");
  const SentRequest& request = requests_.in_flight().front();
  const commands::Command& command = *request.command;
  const bool misrouted = is_misrouted(reply);
  if (!misrouted) reply = without_mark(reply);
  std::string cancelled;
  if (request.discards && reply.front() != '-') {
    reply = cancelled = state_.answered().reply_to_cancelled_exec();
  } else if (request.discards) {
    client_.close(CloseReason::kStateLost);  // the user may not run DISCARD, so the transaction stays open
  }
  if (misrouted || command.id == CommandId::kClientProxied) session_.set_misrouted(misrouted);
  if (misrouted && routed_ != nullptr && !requests_.oldest().retry_as.empty()) {
    routed_->add(RoutedReplies::Kind::kRetryAs, requests_.oldest().retry_as);
  }
  const ReplyMatcher::Verdict verdict =
      state_.take_reply(command, requests_.unanswered().substr(0, request.size), without_mark(reply));
  if (is_in_doubt(reply)) ++doubts_;
  if (!state_.is_inside_reply()) session_.answered(command, reply);
  // If CLIENT REPLY suppresses this reply, only a disconnect can tell the client that a write may be lost.
  if (!verdict.shown && (request.discards || is_in_doubt(reply))) client_.close(CloseReason::kHiddenError);
  if (verdict.shown) reader_.append(reply, client_.output());
  if (state_.is_inside_reply()) return verdict.shown;
  end_output(reader_.is_passing() ? RoutedReplies::Kind::kPart : RoutedReplies::Kind::kReply);
  client_.answered(request.size, commands::may_block(command) && !request.queued);
  if (command.id == CommandId::kQuit && !verdict.failed) client_.close(CloseReason::kClientLeft);
  requests_.pop(now_ms_);
  outcomes_.forget_doubt();
  return verdict.shown;
}

void Replier::push(std::string_view message) {
  session_.pushed(message);
  reader_.append(message, client_.output());
  if (!message.empty()) end_output(RoutedReplies::Kind::kPush);
}

void Replier::pass_part(std::string_view part) {
  if (routed_ == nullptr) return append_to(client_.output(), part);
  const bool is_last = reader_.is_between_replies();
  routed_->add(RoutedReplies::Kind::kPart, std::string(part.substr(0, part.size() - (is_last ? 1 : 0))));
  if (is_last) routed_->add(RoutedReplies::Kind::kReply, std::string(1, part.back()));
}

void Replier::end_output(RoutedReplies::Kind kind) {
  if (routed_ != nullptr) routed_->add(kind, std::exchange(client_.output(), {}));
}

// ---- Without a leader

void Replier::answer_decided() {
  constexpr std::string_view kOvertaken =
      "-INDOUBT outcome unknown: the leader changed, and a later command of the pipeline may have run\r\n";
  requests_.reinstate(outcomes_.take_decided());
  while (requests_.any_in_flight() && !state_.is_inside_reply()) {
    SentRequest& request = requests_.in_flight().front();
    if (request.reply.empty()) {
      answer_unsent(request.in_doubt ? Outcomes::kInDoubt : kOvertaken);
    } else {
      answer_whole(std::exchange(request.reply, {}));
    }
  }
  // A command that seemed queued has run, and part of its reply is missing.
  if (state_.is_inside_reply()) client_.close(CloseReason::kReplyCut);
  requests_.rewind();
  state_.rewind();
}

void Replier::answer_whole(std::string_view reply) {
  resp::ReplyScanner parts;
  if (ReplyMatcher::splits(state_.answered(), *requests_.in_flight().front().command)) parts.split_next_array();
  do {
    const std::string_view part = reply.substr(0, parts.scan(reply));
    reply.remove_prefix(part.size());
    answer_front(part);
  } while (state_.is_inside_reply() && !reply.empty());
}

// Answers the oldest request without a leader. A CLIENT ONCE command gets INDOUBT: an earlier attempt may have run.
void Replier::answer_unsent(std::string_view refusal) {
  SentRequest& request = requests_.in_flight().front();
  const commands::Command& command = *request.command;
  request.discards = false;  // the error is not the reply to a DISCARD
  std::string_view reply = request.has_id && !is_misrouted(refusal) ? Outcomes::kInDoubt : refusal;
  if (state_.answered().queues(command)) {
    if (&command != &kUnknownCommand) reply = "+QUEUED\r\n";
  } else if (command.id == CommandId::kWatch && is_misrouted(refusal)) {
    answer_front(refusal);
    return;
  } else if (prepares(command) && is_valid_in(state_.answered(), command)) {
    reply = "+OK\r\n";
  }
  const bool shown = answer_front(reply);
  if (command.id == CommandId::kWatch) state_.answered().break_watch();
  if (reply.front() == '-' && !shown) client_.close(CloseReason::kHiddenError);
  if (reply.front() == '-' && is_relied_on(command)) {
    client_.close(command.id == CommandId::kQuit ? CloseReason::kClientLeft : CloseReason::kStateLost);
  }
}

// Puts the oldest waiting request in flight without sending it, so that it can be answered. Returns false if there is
// none, and otherwise `parser` describes it.
bool Replier::queue_next_waiting(resp::RequestParser& parser) {
  ensure(!requests_.any_in_flight() && !outcomes_.is_awaited(), "the proxy answers only requests that no leader has");
  if (client_.closing() || !begins_with_request(parser, requests_.unanswered())) return false;
  SentRequest request = state_.describe(command_of(parser.arguments()), parser.arguments(), false, now_ms_);
  request.size = parser.consumed();
  requests_.push(std::move(request), now_ms_);
  return true;
}

bool Replier::refuse_next(std::string_view error) {
  auto parser = resp::RequestParser::without_limits();
  if (!queue_next_waiting(parser)) return false;
  answer_unsent(error);
  return true;
}

std::size_t Replier::refuse_waiting(std::string_view why) {
  const std::string refusal = "-CLUSTERDOWN " + std::string(why) + "\r\n";
  auto parser = resp::RequestParser::without_limits();
  const std::size_t waiting = requests_.unanswered().size();
  std::size_t refused = 0;
  outage_.read_to_refuse = 0;
  while (client_.half_closed() || waiting - requests_.unanswered().size() < kLeaderlessMax) {
    if (!queue_next_waiting(parser)) {
      // A request of many arguments does not announce its size, so it may double until the next call.
      const std::size_t received = requests_.unanswered().size();
      outage_.read_to_refuse = received + std::max(received, parser.needed());
      break;
    }
    // redis-cli --pipe ends its pipeline with an ECHO, and waits until it gets the echoed text.
    const bool is_echo = requests_.in_flight().front().command->id == CommandId::kEcho;
    const bool echoes = std::exchange(outage_.has_refused, true) && is_echo && !state_.answered().subscribed();
    std::string echo;
    if (echoes) resp::Writer(echo, resp::Writer::Protocol::kResp2).bulk(parser.arguments()[1]);
    answer_unsent(echoes ? echo : refusal);
    if (!echoes) ++refused;
  }
  requests_.compact();
  if (client_.half_closed()) client_.close(waiting == 0 ? CloseReason::kClientLeft : CloseReason::kAbandoned);
  return refused;
}

}  // namespace redraft::proxy
