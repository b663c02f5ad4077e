#include "server/proxy/client/restorable_state.h"

#include <utility>

#include "base/check.h"
#include "server/proxy/client/id_resends.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/replies.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {

SentRequest RestorableState::describe(const commands::Command& command, ConnectionState::Arguments arguments,
                                      bool recorded, std::uint64_t now_ms) {
  const bool is_exec = command.id == commands::CommandId::kExec;
  SentRequest request{.command = &command, .recorded = recorded};
  request.queued = sent_.queues(command);
  request.discards = is_exec && sent_.discards_exec();
  request.has_local_reply = is_exec && sent_.transaction_has_local_reply();
  request.in_doubt = is_exec ? sent_.exec_writes() : !request.queued && !is_repeatable(command);
  if (!recorded) IdResends::describe(request, sent_);
  if (sent_.concerns(command)) {
    request.has_parts =
        ReplyMatcher::splits(sent_, command) ? !request.discards : !request.queued && command.changes_subscriptions();
    if (command.has(commands::kSubscribes)) subscribed_ms_ = now_ms;
    sent_.apply(command, arguments);
  }
  return request;
}

ReplyMatcher::Verdict RestorableState::take_reply(const commands::Command& command, std::string_view request,
                                                  std::string_view part) {
  const ReplyMatcher::Verdict verdict = matcher_.take(answered_, command, request, part);
  if (verdict.failed) forecast_ = Forecast::kStale;
  return verdict;
}

bool RestorableState::on_note(const protocol::Note& note) {
  using namespace protocol::note;
  if (const auto login = note.as<Login>()) answered_.keep_login_ticket(login->user, login->ticket);
  if (const auto watches = note.as<Watches>()) answered_.describe_watches(watches->description);
  if (const auto verified = note.as<Verified>()) answered_.watches_verified(verified->index);
  if (!note.as<Invalidations>()) return false;
  answered_.receive_invalidations();
  return std::exchange(assumption_, Assumption::kNone) != Assumption::kNone;
}

void RestorableState::break_watch() {
  answered_.break_watch();
  sent_.break_watch();
}

void RestorableState::rewind() {
  sent_ = answered_;
  forecast_ = Forecast::kValid;
}

void RestorableState::restore(const ConnectionState::Move& move, std::string& output) {
  ensure(!is_inside_reply(), "the state is restored as whole requests have left it");
  for (Step& step : answered_.rebuild(move)) send_step(std::move(step), output);
}

void RestorableState::restore_after_deferral(std::string& output) {
  ensure(!is_inside_reply() && !is_restoring(), "a request is deferred whole, and a step never is");
  send_step({.request = protocol::encode(protocol::Retry{})}, output);
  for (Step& step : answered_.rebuild_after_deferral()) send_step(std::move(step), output);
}

void RestorableState::send_step(Step step, std::string& output) {
  ensure(!step.request.empty() && step.replies > 0, "each step has a reply");
  output += std::exchange(step.request, {});
  steps_.push_back(std::move(step));
}

std::optional<CloseReason> RestorableState::on_step_reply(std::string_view reply) {
  ensure(is_restoring(), "the reply to a step follows that step");
  const Step::Kind kind = steps_.front().kind;
  if (--steps_.front().replies == 0) steps_.pop_front();
  if (kind == Step::Kind::kWatchCheck) {
    const protocol::WatchCheck check = protocol::parse_watch_check(reply);
    if (check != protocol::WatchCheck::kUnchanged) answered_.break_watch();
    if (check == protocol::WatchCheck::kLeaderAborts) answered_.note_leader_aborts();
  }
  // After a password change, for example, the client must not continue as another user.
  if (reply.front() != '-' || kind == Step::Kind::kMayFail) return std::nullopt;
  return kind == Step::Kind::kMessageCheck ? CloseReason::kMissedMessage : CloseReason::kStateLost;
}

std::size_t RestorableState::assume(std::string_view requests) {
  ensure(!is_restoring(), "a leader that is being given the state gets its changes as requests");
  answered_.defer();
  std::size_t size = 0;
  auto parser = resp::RequestParser::without_limits();
  for (; begins_with_request(parser, requests.substr(size)); size += parser.consumed()) {
    answered_.apply(*commands::find_command(parser.arguments()), parser.arguments());
  }
  rewind();
  assumption_ = Assumption::kUnsent;
  return size;
}

void RestorableState::note_accepted() {
  if (assumption_ == Assumption::kUnsent) assumption_ = Assumption::kRestored;
}

}  // namespace redraft::proxy
