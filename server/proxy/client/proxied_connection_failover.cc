// The functions of ProxiedConnection that end a connection to a leader, and decide about its unanswered requests.

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "resp/writer.h"
#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy/link/node_protocol.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using enum commands::Where;

constexpr std::uint64_t kRouterWait_ms = 1000;
constexpr std::uint64_t kSurelyBlocked_ms = 1000;  // the leader does not report that WAIT has blocked
constexpr std::string_view kInDoubt =
    "-INDOUBT outcome unknown: the connection to the leader was lost, and the write may or may not take effect\r\n";
constexpr std::string_view kOvertaken =
    "-INDOUBT outcome unknown: the leader changed, and a later command of the pipeline may have run\r\n";
constexpr std::string_view kTooLate = "The command did not run: the leader changed after the client had disconnected";

}  // namespace

void ProxiedConnection::hang_up() {
  half_closed_ = true;
  gave_up_ = now_ms_ > input_ms_ + kImmediateClose_ms;
  if (!must_stay_writable()) end_session();
  if (searching_ && too_late()) return give_up(kTooLate);
  send_requests();
}

// Returns true while the proxy may have to resend requests of a client that has half-closed its connection. The leader
// must still learn soon that a blocked client has gone, or it would pop an element for it.
bool ProxiedConnection::must_stay_writable() const {
  if (!session_.may_defer() || queue_.empty()) return false;
  if (!commands::may_block(*queue_.front().command) || queue_.front().queued) return true;
  const bool is_last = queue_.size() == 1 && parsed_ == requests_.size();
  return !is_last && !oldest_.blocked && now_ms_ < oldest_.since_ms + kSurelyBlocked_ms;
}

// The leader has run neither the oldest request nor any later one. It forgets what they have done to the transaction
// and the watched keys, and gets all of them again.
void ProxiedConnection::on_deferral() {
  ensure(link_.ahead == 0 && !matcher_.incomplete(), "a request is deferred whole, and no incomplete one follows it");
  session_.deferred();
  queue_.clear();
  link_.parser = resp::RequestParser::without_limits();
  link_.held_back = link_.awaits_stream = false;
  rewind();
  over_ = !answered_.keeps_transaction();
  if (over_) return;
  send_step({.request = std::string(WriteSession::kRetryRequest)});
  for (Step& step : answered_.rebuild_after_deferral()) send_step(std::move(step));
}

// Leaves the leader of a session at its first refusal. A node that has redirected a request runs no later one.
void ProxiedConnection::on_refusal(std::string_view reply) {
  note_leader(reply);
  if (is_in_doubt(reply)) oldest_.doubted_term = term();
  const std::size_t not_run = is_in_doubt(reply) ? 0 : is_misrouted(reply) ? 1 : queue_.size();
  for (std::size_t i = 0; i < not_run; ++i) queue_[i].in_doubt = false;
  leave_leader();
}

void ProxiedConnection::note_leader(std::string_view refusal) {
  leader_ = address_in_redirect(refusal).value_or(link_.successor.value_or(""));
  if (is_misrouted(refusal) && !routed_) awaits_router_until_ms_ = now_ms_ + kRouterWait_ms;
}

// Returns true if losing the connection to the leader now would force the proxy to close the client's connection.
bool ProxiedConnection::ends_with_leader() const {
  const auto shuts_down = [](const Request& request) { return request.command->id == CommandId::kShutdown; };
  // A request that seemed queued by MULTI may have run.
  const bool misjudged = sent_is_stale_ && !queue_.empty() && !session_.active();
  const bool reply_is_cut = passing_ || matcher_.incomplete();
  const bool misses_messages = answered_.subscribed() && (link_.backlog != Link::Backlog::kNone || session_.paused() ||
                                                          is_message(link_.partial));
  return over_ || link_.raw || reply_is_cut || misses_messages || sent_all() || misjudged ||
         std::ranges::any_of(queue_, shuts_down);
}

bool ProxiedConnection::can_move() const {
  const auto gets_error = [this](const Request& one) { return one.in_doubt && !(one.recorded && session_.active()); };
  return link_.open && !ends_with_leader() && std::ranges::none_of(queue_, gets_error);
}

void ProxiedConnection::closed() {
  if (link_.open) handshake_.closed_by_leader();
  last_input_ms_ = now_ms_;  // everything that the node sent has been received
  lost();
}

void ProxiedConnection::lost() {
  if (ends_with_leader()) {
    over_ = true;
    return;
  }
  if (link_.open && !gap_began_ms_) gap_began_ms_ = last_input_ms_;
  lost_ = lost_ || link_.open;
  planned_ = link_.transferring = false;
  leader_.clear();
  for (Request& request : queue_) {
    // A request that seemed queued may have run, if its MULTI has failed.
    if (sent_is_stale_ && request.queued) request.in_doubt = request.recorded = true;
    // The session has no record of a PUBLISH, which may have been delivered.
    if (session_.active() && !request.queued && request.command->where == kForward) request.reply = kInDoubt;
  }
  leave_leader();
}

// Ends the connection to the node.
void ProxiedConnection::leave_leader() {
  if (!queue_.empty()) {
    oldest_.interrupted = commands::may_block(*queue_.front().command) && !queue_.front().queued;
    abandoned_ = std::exchange(queue_, {});
    ids_.choose(abandoned_);
    const auto session_knows = [](const Request& request) { return request.recorded && request.in_doubt; };
    if (!session_.active() || std::ranges::none_of(abandoned_, session_knows)) answer_abandoned();
  }
  session_.leave();
  if (link_.open && link_.steps.empty()) planned_ = link_.transferring;
  if (link_.open && !gap_began_ms_) gap_began_ms_ = now_ms_;
  link_ = {};
  rewind();
  drop_answered();
  handshake_.abandon();
  wants_another_ = searching_ = true;
  if (too_late()) give_up(kTooLate);
}

// Takes the next leader's answer about the previous session, and then restores the connection's state. The answer has
// the reply of each request up to the last one that has run. An error leaves the requests in doubt.
void ProxiedConnection::on_outcome(std::string_view reply) {
  std::vector<resp::Reply> stored = resp::read_reply(reply).reply.elements;
  if (reply.starts_with('*') && stored.size() <= abandoned_.size()) abandoned_.resize(stored.size());
  for (std::size_t i = 0; stored.size() == abandoned_.size() && i < stored.size(); ++i) {
    abandoned_[i].in_doubt = !stored[i].text.empty();
    abandoned_[i].reply = std::move(stored[i].text);
    if (planted::is(planted::Bug::kReadResentAfterWrite) && abandoned_[i].command->is(commands::kReadonly)) {
      abandoned_.resize(i);
    }
  }
  answer_abandoned();
  over_ = over_ || !answered_.can_rebuild();
  if (!over_) rebuild();
}

// Answers the previous leader's requests up to the last one that may have changed data. The later ones are sent again.
void ProxiedConnection::answer_abandoned() {
  queue_ = std::exchange(abandoned_, {});
  while (!queue_.empty() && !queue_.back().in_doubt) queue_.pop_back();
  while (!queue_.empty() && !matcher_.incomplete()) {
    const std::string reply = std::move(queue_.front().reply);
    reply.empty() ? answer_unsent(queue_.front().in_doubt ? kInDoubt : kOvertaken) : answer_whole(reply);
  }
  over_ = over_ || matcher_.incomplete();  // a command that seemed queued has run, and part of its reply is missing
  queue_.clear();
  rewind();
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
  request.discards = false;  // the error is not the reply to a DISCARD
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
  if (link_.open) return;
  ensure(queue_.empty(), "no request is sent before a leader has accepted the handshake");
  answer_abandoned();
  const std::string refusal = "-CLUSTERDOWN " + std::string(why) + "\r\n";
  auto parser = resp::RequestParser::without_limits();
  const std::size_t end = half_closed_ ? SIZE_MAX : done_ + kLeaderlessMax;
  while (!over_ && done_ < end && begins_with_request(parser, unanswered())) {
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
