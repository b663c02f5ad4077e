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

// Records that the leader has not answered the request. The client gets `if_in_doubt` unless the request is resent.
void note_no_reply(SentRequest& request, std::string_view if_in_doubt) {
  request.outcome = request.in_doubt ? SentRequest::Outcome::kReplyLost : SentRequest::Outcome::kRefused;
  request.reply = request.in_doubt ? if_in_doubt : kOvertaken;
}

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
    request.in_doubt = request.in_doubt && doubted;
    note_no_reply(request, reply);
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
    // A request that seemed queued may have run, if its MULTI has failed.
    if (sent_is_stale_ && request.queued) request.in_doubt = request.recorded = true;
    // Delivery is at most once, and PUBLISH counts only the receivers on one node in any case.
    const bool publishes = session_.active() && request.command->where == commands::Where::kForward;
    note_no_reply(request, publishes ? ":0\r\n" : kInDoubt);
  }
  leave_leader();
}

// Ends the connection to the node.
void ProxiedConnection::leave_leader() {
  ensure(settled_ == queue_.size(), "every request that the node was sent has an outcome");
  leave_shared_reads();
  if (!queue_.empty()) {
    oldest_.interrupted = commands::may_block(*queue_.front().command) && !queue_.front().queued;
    in_doubt_ = std::exchange(queue_, {});
    ids_.choose(in_doubt_);
    const auto session_knows = [](const Request& request) { return request.recorded && request.in_doubt; };
    if (!session_.active() || std::ranges::none_of(in_doubt_, session_knows)) answer_settled();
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
// the reply of each request up to the last one that has run. An error leaves the requests in doubt.
void ProxiedConnection::on_outcome(std::string_view reply) {
  const std::vector<resp::Reply> stored = resp::read_reply(reply).reply.elements;
  if (reply.starts_with('*') && stored.size() <= in_doubt_.size()) in_doubt_.resize(stored.size());
  for (std::size_t i = 0; stored.size() == in_doubt_.size() && i < stored.size(); ++i) {
    in_doubt_[i].outcome = stored[i].text.empty() ? Outcome::kReplyLost : Outcome::kMayHaveRun;
    in_doubt_[i].reply = stored[i].text.empty() ? kNoEffect : stored[i].text;
    if (planted::is(planted::Bug::kReadResentAfterWrite) && in_doubt_[i].command->is(commands::kReadonly)) {
      in_doubt_.resize(i);
    }
  }
  steps_.clear();
  answer_settled();
  over_ = over_ || !answered_.can_rebuild();
  if (!over_) rebuild();
}

// Answers the previous leader's requests up to the last one that may have changed data. The later ones are sent again.
void ProxiedConnection::answer_settled() {
  queue_ = std::exchange(in_doubt_, {});
  const auto back_is = [this](Outcome outcome) { return !queue_.empty() && queue_.back().outcome == outcome; };
  while (back_is(Outcome::kRefused) || back_is(Outcome::kHarmless)) queue_.pop_back();
  while (!queue_.empty() && !matcher_.incomplete()) {
    const bool has_reply =
        queue_.front().outcome == Outcome::kHarmless || queue_.front().outcome == Outcome::kMayHaveRun;
    const std::string reply = std::move(queue_.front().reply);
    has_reply ? answer_whole(reply) : answer_unsent(reply);
  }
  over_ = over_ || matcher_.incomplete();  // a command that seemed queued has run, and part of its reply is missing
  queue_.clear();
  parsed_ = done_;
  sent_ = answered_;
  sent_is_stale_ = may_share_ = false;
}

void ProxiedConnection::answer_whole(std::string_view reply) {
  resp::ReplyScanner parts;
  if (ReplyMatcher::splits(answered_, *queue_.front().command)) parts.split_next_array();
  do {
    const std::string_view part = reply.substr(0, parts.scan(reply));
    reply.remove_prefix(part.size());
    static_cast<void>(answer_front(part));
  } while (matcher_.incomplete() && !reply.empty());
}

// Answers the oldest request without a leader. A CLIENT ONCE command gets INDOUBT: an earlier attempt may have run.
// For the ids of the proxy, WriteIds knows whether there was such an attempt.
void ProxiedConnection::answer_unsent(std::string_view refusal) {
  Request& request = queue_.front();
  const commands::Command& command = *request.command;
  request.outcome = Outcome::kRefused;
  std::string_view reply = request.has_id && !IdResends::is_of_proxy(answered_) ? kInDoubt : refusal;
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
  answer_settled();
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
