// The functions of ProxiedConnection that end a connection to a leader, and decide about its unanswered requests.

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "resp/writer.h"
#include "server/proxy/node_protocol.h"
#include "server/proxy/proxied_connection.h"
#include "server/proxy/request_kinds.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;

constexpr std::uint64_t kRouterWait_ms = 1000;
constexpr std::string_view kInDoubt =
    "-INDOUBT outcome unknown: the connection to the leader was lost, and the write may or may not take effect\r\n";
constexpr std::string_view kOvertaken =
    "-INDOUBT outcome unknown: the leader changed, and a later command of the pipeline may have run\r\n";
constexpr std::string_view kTooLate = "The command did not run: the leader changed after the client had disconnected";
constexpr std::string_view kNoEffect =
    "-ERR The command had no effect, and its reply was lost with the connection to the leader\r\n";

}  // namespace

void ProxiedConnection::hang_up() {
  half_closed_ = true;
  gave_up_ = now_ms_ > input_ms_ + kImmediateClose_ms;
  session_.end();
  if (searching_ && too_late()) return give_up(kTooLate);
  send_requests();
}

// Records the outcome of a request that was refused, or that came after a refused one.
void ProxiedConnection::settle(Request& request, std::string_view reply) {
  if (refuses(request, reply)) {
    note_leader(reply);
    if (is_misrouted(reply)) awaits_router_until_ms_ = now_ms_ + kRouterWait_ms;
    const bool doubted = reply.starts_with("-INDOUBT ");
    request.in_doubt = doubted && !request.only_reads();
    request.outcome = request.in_doubt && !request.has_id ? Outcome::kMayHaveRun : Outcome::kRefused;
    if (request.outcome == Outcome::kMayHaveRun) request.reply = reply;
    if (doubted && settled_ == 0 && std::exchange(oldest_.doubted_term, term()) != term()) {
      oldest_.doubted_ms = now_ms_;
    }
  } else {
    over_ = request.has_parts && reply.front() != '-';  // only the oldest request's multi-part reply can be matched
    const bool harmless = (request.queued ? reply == "+QUEUED\r\n" : !request.in_doubt) ||
                          is_error_without_effect(*request.command, reply) || is_misrouted(reply);
    request.outcome = harmless ? Outcome::kHarmless : Outcome::kMayHaveRun;
    request.reply = reply;
  }
  if (++settled_ == queue_.size() && !over_) leave_leader();
}

void ProxiedConnection::note_leader(std::string_view refusal) {
  leader_ = address_in_redirect(refusal).value_or(successor_.value_or(""));
}

// Returns true if losing the connection to the leader now would force the proxy to close the client's connection.
bool ProxiedConnection::ends_with_leader() const {
  const auto shuts_down = [](const Request& request) { return request.command->id == CommandId::kShutdown; };
  // A request that seemed queued by MULTI may have run.
  const bool misjudged = sent_is_stale_ && !queue_.empty() && !session_.active();
  const bool reply_is_cut = passing_ || matcher_.incomplete();
  return over_ || raw_ || reply_is_cut || sent_all() || misjudged || std::ranges::any_of(queue_, shuts_down);
}

bool ProxiedConnection::can_move() const {
  const auto gets_error = [this](const Request& one) { return one.in_doubt && !(one.recorded && session_.active()); };
  return open_ && !ends_with_leader() && std::ranges::none_of(queue_, gets_error);
}

void ProxiedConnection::closed() {
  if (open_) handshake_.closed_by_leader();
  last_input_ms_ = now_ms_;  // everything that the node sent has been received
  lost();
}

void ProxiedConnection::lost() {
  if (ends_with_leader()) {
    over_ = true;
    return;
  }
  if (open_ && !gap_began_ms_) gap_began_ms_ = last_input_ms_;
  lost_ = lost_ || open_;
  planned_ = transferring_ = false;
  leader_.clear();
  for (; settled_ < queue_.size(); ++settled_) {
    Request& request = queue_[settled_];
    request.outcome = request.in_doubt && !request.has_id ? Outcome::kMayHaveRun : Outcome::kRefused;
    // Delivery is at most once, and PUBLISH counts only the receivers on one node in any case.
    const bool publishes = session_.active() && request.command->where == commands::Where::kForward;
    if (request.outcome == Outcome::kMayHaveRun) request.reply = publishes ? ":0\r\n" : kInDoubt;
  }
  leave_leader();
}

// Keeps a pipeline in order across a change of leader. A resent read could see the effect of a later CLIENT ONCE write
// that may already have run, so such a write is answered with INDOUBT instead of being resent. The same holds
// after a request that may have left its id unused, and would then run again.
void ProxiedConnection::doubt_overtaken_writes() {
  bool repeats = false;
  for (Request& request : queue_) {
    if (request.outcome == Outcome::kMayHaveRun || request.discards) continue;
    const bool in_doubt = request.outcome == Outcome::kRefused && request.in_doubt;
    if (repeats && in_doubt) {
      request.outcome = Outcome::kMayHaveRun;
      request.reply = kInDoubt;
    }
    repeats = repeats || request.may_leave_id_unused || !(in_doubt || request.queued || prepares(*request.command));
  }
}

// Answers all requests up to the last one that may have changed data, and keeps the later requests for the next leader.
// Returns false if the client's connection cannot continue.
bool ProxiedConnection::answer_settled() {
  doubt_overtaken_writes();
  bool blocks = oldest_.interrupted;
  for (; !queue_.empty() && queue_.back().outcome != Outcome::kMayHaveRun; queue_.pop_back()) {
    blocks = commands::may_block(*queue_.back().command) && !queue_.back().queued;
  }
  if (!queue_.empty()) blocks = false;  // a blocking command that follows unanswered requests has not begun to block
  while (!queue_.empty()) {
    if (queue_.front().outcome == Outcome::kRefused) {
      answer_unsent(kOvertaken);
    } else {
      static_cast<void>(answer_front(std::exchange(queue_.front().reply, {})));
    }
    if (matcher_.incomplete()) {  // a command that seemed queued has run, and part of its reply is missing
      over_ = true;
      return false;
    }
  }
  oldest_.interrupted = blocks;
  return true;
}

// Ends the connection to the node.
void ProxiedConnection::leave_leader() {
  ensure(settled_ == queue_.size(), "every request that the node was sent has an outcome");
  leave_shared_reads();
  if (std::ranges::any_of(queue_, [](const Request& request) { return request.has_id && request.in_doubt; })) ++doubts_;
  const auto may_have_run = [](const Request& request) { return request.recorded && request.in_doubt; };
  const bool misjudged = sent_is_stale_ && lost_ && std::ranges::any_of(queue_, &Request::queued);
  if (session_.active() && (misjudged || std::ranges::any_of(queue_, may_have_run))) {
    oldest_.interrupted = commands::may_block(*queue_.front().command) && !queue_.front().queued;
    in_doubt_ = std::exchange(queue_, {});
    in_doubt_misjudged_ = misjudged;
  } else if (!answer_settled()) {
    return;
  }
  session_.leave();
  if (open_ && steps_.empty()) planned_ = transferring_;
  if (open_ && !gap_began_ms_) gap_began_ms_ = now_ms_;
  settled_ = ahead_ = 0;
  parsed_ = done_;
  drop_answered();
  sent_ = answered_;
  parser_ = resp::RequestParser::without_limits();
  scanner_ = resp::ReplyScanner();
  steps_.clear();
  partial_.clear();
  to_leader_.clear();
  successor_.reset();
  handshake_.abandon();
  open_ = transferring_ = raw_ = awaits_stream_ = sent_is_stale_ = may_share_ = false;
  wants_another_ = searching_ = true;
  if (too_late()) give_up(kTooLate);
}

// Takes the next leader's answer about the previous session, and then restores the connection's state. The answer has
// the reply of each request up to the last one that has run. The other requests are sent again.
void ProxiedConnection::on_outcome(std::string_view reply) {
  const std::vector<resp::Reply> replies = resp::read_reply(reply).reply.elements;
  if (!reply.starts_with('*') || replies.size() > in_doubt_.size()) {
    answer_in_doubt();
  } else {
    for (std::size_t i = 0; i < replies.size() && !over_; ++i) {
      if (planted::is(planted::Bug::kReadResentAfterWrite) && in_doubt_[i].command->is(commands::kReadonly)) break;
      queue_.push_back(std::move(in_doubt_[i]));
      queue_.front().has_id = false;
      replies[i].text.empty() ? answer_unsent(kNoEffect) : answer_stored(replies[i].text);
    }
    in_doubt_.clear();
    parsed_ = done_;
  }
  may_share_ = false;
  over_ = over_ || !answered_.can_rebuild();
  if (!over_) rebuild();
}

void ProxiedConnection::answer_stored(std::string_view reply) {
  resp::ReplyScanner parts;
  if (ReplyMatcher::splits(answered_, *queue_.front().command)) parts.split_next_array();
  do {
    const std::string_view part = reply.substr(0, parts.scan(reply));
    reply.remove_prefix(part.size());
    static_cast<void>(answer_front(part));
  } while (matcher_.incomplete() && !reply.empty());
  over_ = over_ || matcher_.incomplete();
}

// Answers the previous leader's requests as if there were no session, because no leader has told their outcome.
void ProxiedConnection::answer_in_doubt() {
  if (in_doubt_.empty()) return;
  queue_ = std::exchange(in_doubt_, {});
  over_ = over_ || in_doubt_misjudged_;
  if (over_ || !answer_settled()) queue_.clear();
  parsed_ = done_;
  sent_ = answered_;
  sent_is_stale_ = false;
}

// Answers the oldest request without sending it. A CLIENT ONCE command gets INDOUBT: an earlier attempt may have run.
// For the ids of the proxy, WriteIds knows whether there was such an attempt.
void ProxiedConnection::answer_unsent(std::string_view refusal) {
  Request& request = queue_.front();
  const commands::Command& command = *request.command;
  request.outcome = Outcome::kRefused;
  std::string_view reply = request.has_id && !answered_.id_is_of_proxy() ? kInDoubt : refusal;
  if (answered_.queues(command)) {
    if (&command != &kUnknownCommand) reply = "+QUEUED\r\n";
  } else if (prepares(command) && is_valid_in(answered_, command)) {
    reply = "+OK\r\n";
  }
  const bool shown = answer_front(reply);
  if (command.id == commands::CommandId::kWatch) answered_.break_watch();
  if (reply.front() == '-' && (!shown || is_relied_on(command))) over_ = true;
}

void ProxiedConnection::give_up(std::string_view why) {
  if (open_) return;
  ensure(queue_.empty(), "no request is sent before a leader has accepted the handshake");
  answer_in_doubt();
  const std::string refusal = "-CLUSTERDOWN " + std::string(why) + "\r\n";
  auto parser = resp::RequestParser::without_limits();
  const std::size_t end = half_closed_ ? SIZE_MAX : done_ + kLeaderlessMax;
  while (!over_ && done_ < end && begins_with_request(parser, std::string_view(requests_).substr(done_))) {
    const Request& request =
        queue_.emplace_back(describe(command_of(parser.arguments()), parser.arguments(), parser.consumed()));
    // redis-cli --pipe ends its pipeline with an ECHO, and waits until it gets the echoed text.
    const bool echoes = has_refused_ && request.command->id == CommandId::kEcho && !answered_.subscribed();
    has_refused_ = true;
    std::string echo;
    if (echoes) resp::Writer(echo, resp::Writer::Protocol::kResp2).bulk(parser.arguments()[1]);
    answer_unsent(echoes ? echo : refusal);
  }
  parsed_ = done_;
  drop_answered();
  over_ = over_ || half_closed_;
}

}  // namespace redraft::proxy
