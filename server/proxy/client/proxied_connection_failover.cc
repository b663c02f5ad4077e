// The functions of ProxiedConnection that end a connection to a leader, and decide about its unanswered requests.

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "resp/writer.h"
#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/client/reply_kinds.h"
#include "server/proxy/client/request_kinds.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using enum commands::Where;

constexpr std::uint64_t kRouterWait_ms = 1000;
constexpr std::uint64_t kSurelyBlocked_ms = 1000;  // the leader does not report that WAIT has blocked
constexpr std::uint64_t kUsualReplyMax_ms = 100;
constexpr std::uint64_t kUsualHandshakeMax_ms = 10;
// A request with an idempotency key is resent for this long to a leader that keeps answering INDOUBT.
constexpr std::uint64_t kDoubtMax_ms = 5000;
constexpr std::string_view kInDoubt =
    "-INDOUBT outcome unknown: the connection to the leader was lost, and the write may or may not take effect\r\n";
constexpr std::string_view kOvertaken =
    "-INDOUBT outcome unknown: the leader changed, and a later command of the pipeline may have run\r\n";
constexpr std::string_view kTooLate =
    "The command did not run: the client had disconnected before the leader could be reached";

}  // namespace

void ProxiedConnection::hang_up() {
  client_.hang_up(now_ms_);
  if (!must_stay_writable()) end_session();
  if (searching() && too_late()) refuse_waiting(kTooLate);
  send_requests();
}

bool ProxiedConnection::is_abandoned_by(const ClientSide& client) const {
  if (!client.half_closed()) return false;
  return searching() ? client.gave_up() || departure_ == Departure::kLost : client.gave_up() && stream_.paused;
}

// A client that closes now cannot count on its requests running before those of its next connection.
void ProxiedConnection::note_cut_off() {
  note_unreachable();
  departure_ = Departure::kLost;
  if (too_late()) refuse_waiting(kTooLate);
}

// Returns true while the proxy may have to resend requests of a client that has half-closed its connection. The leader
// must still learn soon that a blocked client has gone, or it would pop an element for it.
bool ProxiedConnection::must_stay_writable() const {
  if (!session_.active() || queue_.empty()) return false;
  if (!oldest_may_block()) return true;
  const bool is_last = queue_.size() == 1 && requests_.unsent().empty();
  return !is_last && !oldest_.blocked && now_ms_ < oldest_.since_ms + kSurelyBlocked_ms;
}

bool ProxiedConnection::has_blocked() const {
  return oldest_may_block() && now_ms_ >= oldest_.since_ms + kUsualReplyMax_ms;
}

bool ProxiedConnection::awaits_shutdown() const {
  return !queue_.empty() && queue_.front().command->id == CommandId::kShutdown;
}

// Closing the stream withdraws a blocked pop. As after a failover, the leader then tells whether it was served first.
void ProxiedConnection::stop() {
  client_.stop();
  if (has_blocked() && planted::is(planted::Bug::kPopClosedWithoutOutcome)) client_.close(CloseReason::kProxyStopping);
  if (has_blocked() && !client_.closing()) lost();
  if (!awaits_reply() && stream_.steps.empty()) client_.close(CloseReason::kProxyStopping);
}

// The leader has run neither the oldest request nor any later one. It forgets what they have done to the transaction
// and the watched keys, and gets all of them again.
void ProxiedConnection::on_deferral() {
  ensure(stream_.ahead == 0 && !matcher_.incomplete(), "a request is deferred whole, and no incomplete one follows it");
  session_.deferred(*queue_.front().command);
  queue_.clear();
  stream_.parser = resp::RequestParser::without_limits();
  stream_.held_back = false;
  stream_.parsed = 0;
  stream_.cancel_replication();
  rewind();
  if (!answered_.keeps_transaction()) return client_.close(CloseReason::kStateLost);
  send_step({.request = protocol::encode(protocol::Retry{})});
  for (Step& step : answered_.rebuild_after_deferral()) send_step(std::move(step));
}

// Leaves the leader of a session at its first refusal. A node that has redirected a request runs no later one.
void ProxiedConnection::on_refusal(std::string_view reply) {
  note_leader(reply);
  const bool in_doubt = protocol::is_in_doubt(reply);
  if (in_doubt) oldest_.doubted_term = term();
  const std::size_t not_run = in_doubt ? 0 : protocol::is_misrouted(reply) ? 1 : queue_.size();
  for (std::size_t i = 0; i < not_run; ++i) queue_[i].in_doubt = false;
  leave_leader();
}

// Records the outcome of a request that was refused, or that came after a refused one. Without a session no later
// leader can tell what has run, so the proxy waits for the node's reply to every request.
void ProxiedConnection::settle(Request& request, std::string_view reply) {
  if (!refuses(request, reply)) {
    // Only the oldest request's multi-part reply can be matched.
    if (request.has_parts && protocol::without_mark(reply).front() != '-') client_.close(CloseReason::kReplyCut);
    request.in_doubt = (request.queued ? reply != "+QUEUED\r\n" : request.in_doubt) &&
                       !is_error_without_effect(*request.command, protocol::without_mark(reply)) &&
                       !protocol::is_misrouted(reply);
    request.reply = reply;
  } else {
    note_leader(reply);
    const bool in_doubt = protocol::is_in_doubt(reply);
    request.in_doubt = request.in_doubt && in_doubt;
    if (in_doubt && stream_.settled == 0 && std::exchange(oldest_.doubted_term, term()) != term()) {
      oldest_.doubted_ms = now_ms_;
    }
  }
  if (++stream_.settled == queue_.size() && !client_.closing()) leave_leader();
}

// Returns true if a request that has got INDOUBT is sent again under its CLIENT ONCE id.
bool ProxiedConnection::resends_by_id(const Request& request) const {
  const bool is_final =
      stream_.settled == 0 && oldest_.doubted_term == term() && now_ms_ > oldest_.doubted_ms + kDoubtMax_ms;
  return request.has_id && !is_final;
}

void ProxiedConnection::note_leader(std::string_view refusal) {
  const std::optional<protocol::Moved> moved = protocol::Moved::parse(refusal);
  leader_ = moved ? moved->address : stream_.successor.value_or("");
  if (protocol::is_misrouted(refusal) && !routed_) awaits_router_until_ms_ = now_ms_ + kRouterWait_ms;
}

// Returns true if the leader may have sent a subscriber old messages that have not arrived.
bool ProxiedConnection::lags_in_messages() const {
  return answered_.subscribed() && (gap_.may_lag() || session_.paused() || is_message(stream_.partial));
}

// Returns why the client would have to be closed if the connection to the leader were lost now, or nothing.
std::optional<CloseReason> ProxiedConnection::cost_of_leaving() const {
  const auto shuts_down = [](const Request& request) { return request.command->id == CommandId::kShutdown; };
  if (client_.closing()) return client_.close_reason();
  if (std::ranges::any_of(queue_, shuts_down)) return CloseReason::kShutdown;
  if (sent_all()) return CloseReason::kClientLeft;
  if (stream_.is_raw()) return replicates() ? CloseReason::kStreamCut : CloseReason::kProtocolError;
  if (stream_.long_reply != Stream::LongReply::kNone || matcher_.incomplete()) return CloseReason::kReplyCut;
  if (lags_in_messages() && !position_.is_known()) return CloseReason::kMissedMessage;
  // A request that seemed queued by MULTI may have run.
  if (sent_is_stale_ && !queue_.empty() && !session_.active()) return CloseReason::kStateLost;
  return std::nullopt;
}

bool ProxiedConnection::can_move() const {
  const auto gets_error = [this](const Request& one) {
    return one.in_doubt && (!one.recorded || one.has_local_reply || !session_.active());
  };
  return open() && !cost_of_leaving() && std::ranges::none_of(queue_, gets_error);
}

void ProxiedConnection::closed() {
  if (open()) handshake_.closed_by_leader();
  link_broken();
}

void ProxiedConnection::link_broken() {
  lost(now_ms_);
}

void ProxiedConnection::lost(std::uint64_t complete_ms) {
  last_input_ms_ = std::max(last_input_ms_, complete_ms);
  if (const std::optional<CloseReason> reason = cost_of_leaving()) return client_.close(*reason);
  if (open()) gap_.begin_in_stream(lags_in_messages() ? 0 : last_input_ms_);
  departure_ = open() || departure_ == Departure::kLost ? Departure::kLost : Departure::kUnplanned;
  leader_.clear();
  for (Request& request : queue_) {
    // A request that seemed queued may have run, if its MULTI has failed.
    if (sent_is_stale_ && request.queued) request.in_doubt = request.recorded = true;
    // The session has no record of a relayed PUBLISH, which may have been delivered.
    const bool is_relayed = request.command->where == kForward && !request.queued && !request.recorded;
    if (session_.active() && is_relayed) request.reply = kInDoubt;
  }
  leave_leader();
}

void ProxiedConnection::shard_replaced() {
  if (handshake_.term() == 0 || planted::is(planted::Bug::kResentAfterRestore)) return;
  if (!client_.closing()) lost();
  if (!client_.closing()) answer_abandoned();
  client_.close(CloseReason::kShardReplaced);
}

bool ProxiedConnection::is_stalled() const {
  if (!open() || !stream_.steps.empty() || awaits_router()) return true;
  return !queue_.empty() && !oldest_may_block() && now_ms_ >= oldest_.since_ms + kUsualReplyMax_ms;
}

// Ends the connection to the node.
void ProxiedConnection::leave_leader() {
  if (!queue_.empty()) {
    oldest_.interrupted = oldest_may_block();
    abandoned_ = std::exchange(queue_, {});
    ids_.choose(abandoned_);
    const auto session_knows = [](const Request& request) { return request.recorded && request.in_doubt; };
    if (!session_.active() || std::ranges::none_of(abandoned_, session_knows)) answer_abandoned();
  }
  session_.leave();
  if (open() && stream_.steps.empty() && departure_ != Departure::kLost) {
    departure_ = stream_.transferring ? Departure::kPlanned : Departure::kUnplanned;
  }
  if (open()) gap_.begin(now_ms_);
  gap_.on_stream_end();
  position_.on_stream_end();
  stream_ = {};
  rewind();
  requests_.compact();
  handshake_.abandon();
  phase_ = Phase::kLeft;
  if (too_late()) refuse_waiting(kTooLate);
}

// Adds the requests with which a subscriber continues at a new leader.
void ProxiedConnection::resume_messages(ConnectionState::Move& move) {
  if (!answered_.subscribed()) position_ = {};
  protocol::ReplayMessages replay;
  const std::uint64_t waiting_since_ms = std::max(waiting_since_ms_, oldest_.since_ms);
  auto parser = resp::RequestParser::without_limits();
  if (now_ms_ >= waiting_since_ms + kUsualHandshakeMax_ms && begins_with_request(parser, requests_.unanswered()) &&
      command_of(parser.arguments()).changes_subscriptions()) {
    replay.changes_waited_ms = now_ms_ - waiting_since_ms;
    if (!answered_.subscribed()) position_.begin_at(waiting_since_ms + 1);
  }
  if (position_.is_known()) {
    move.set_position = position_.request(now_ms_);
    move.replay = protocol::encode(replay);
    stream_.replay_is_paused = replay.changes_waited_ms.has_value();
  }
  const std::optional<protocol::CheckMissed> question = gap_.take_question(now_ms_);
  if (question && answered_.subscribed()) move.check_missed = protocol::encode(*question);
}

// The session begins again, because the leader has numbered a request that the session does not know.
void ProxiedConnection::resume_replay() {
  if (!may_send() || !requests_.unanswered().empty()) return;
  stream_.replay_is_paused = false;
  send_step({.request = protocol::encode(protocol::ReplayMessages{}), .kind = Step::Kind::kMayFail});
  session_.renew();
  send_requests();
}

// Takes the next leader's answer about the previous session, and then restores the connection's state. The answer has
// the reply of each request up to the last one that has run. An error leaves the requests in doubt.
void ProxiedConnection::on_outcome(std::string_view reply) {
  std::vector<resp::Reply> stored = resp::read_reply(reply).reply.elements;
  if (routed_ && !stored.empty()) session_.set_awaits_forwarding(true);  // the note about that may have been lost
  if (reply.starts_with('*') && stored.size() <= abandoned_.size()) abandoned_.resize(stored.size());
  for (std::size_t i = 0; stored.size() == abandoned_.size() && i < stored.size(); ++i) {
    abandoned_[i].in_doubt = !stored[i].text.empty();
    abandoned_[i].reply = std::move(stored[i].text);
    if (planted::is(planted::Bug::kReadResentAfterWrite) && abandoned_[i].command->is(commands::kReadonly)) {
      abandoned_.resize(i);
    }
  }
  answer_abandoned();
  if (!answered_.can_rebuild()) client_.close(CloseReason::kStateLost);
  if (!client_.closing()) rebuild();
}

// Answers the previous leader's requests up to the last one that may have changed data. The later ones are sent again.
void ProxiedConnection::answer_abandoned() {
  queue_ = std::exchange(abandoned_, {});
  while (!queue_.empty() && !queue_.back().in_doubt) queue_.pop_back();
  while (!queue_.empty() && !matcher_.incomplete()) {
    const std::string reply = std::move(queue_.front().reply);
    reply.empty() ? answer_unsent(queue_.front().in_doubt ? kInDoubt : kOvertaken) : answer_whole(reply);
  }
  // A command that seemed queued has run, and part of its reply is missing.
  if (matcher_.incomplete()) client_.close(CloseReason::kReplyCut);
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
void ProxiedConnection::answer_unsent(std::string_view refusal) {
  Request& request = queue_.front();
  const commands::Command& command = *request.command;
  request.discards = false;  // the error is not the reply to a DISCARD
  std::string_view reply = request.has_id ? kInDoubt : refusal;
  if (protocol::is_misrouted(refusal)) reply = refusal;
  if (answered_.queues(command)) {
    if (&command != &kUnknownCommand) reply = "+QUEUED\r\n";
  } else if (command.id == CommandId::kWatch && protocol::is_misrouted(refusal)) {
    return static_cast<void>(answer_front(refusal));
  } else if (prepares(command) && is_valid_in(answered_, command)) {
    reply = "+OK\r\n";
  }
  const bool shown = answer_front(reply);
  if (command.id == commands::CommandId::kWatch) answered_.break_watch();
  if (reply.front() == '-' && !shown) client_.close(CloseReason::kHiddenError);
  if (reply.front() == '-' && is_relied_on(command)) {
    client_.close(command.id == CommandId::kQuit ? CloseReason::kClientLeft : CloseReason::kStateLost);
  }
}

// Makes the oldest waiting request the only one in the queue, so that it can be answered. Returns null if there is
// none.
const ProxiedConnection::Request* ProxiedConnection::queue_next_waiting(resp::RequestParser& parser) {
  ensure(queue_.empty(), "no request is sent before a leader has accepted the handshake");
  if (client_.closing() || !begins_with_request(parser, requests_.unanswered())) return nullptr;
  return &queue_.emplace_back(describe(command_of(parser.arguments()), parser.arguments(), parser.consumed()));
}

bool ProxiedConnection::awaits_outcome_of_pop() const {
  return std::ranges::any_of(abandoned_, [](const Request& request) {
    return request.in_doubt && request.recorded && !request.queued && commands::may_block(*request.command);
  });
}

void ProxiedConnection::give_up_outcome() {
  if (open()) return;
  session_.set_awaits_forwarding(false);
  answer_abandoned();
}

std::size_t ProxiedConnection::refuse_waiting(std::string_view why) {
  if (open()) return 0;
  give_up_outcome();
  const std::string refusal = "-CLUSTERDOWN " + std::string(why) + "\r\n";
  auto parser = resp::RequestParser::without_limits();
  const std::size_t waiting = requests_.unanswered().size();
  std::size_t refused = 0;
  read_to_refuse_ = 0;
  while (client_.half_closed() || waiting - requests_.unanswered().size() < kLeaderlessMax) {
    const Request* const request = queue_next_waiting(parser);
    if (request == nullptr) {
      // A request of many arguments does not announce its size, so it may double until the next call.
      const std::size_t received = requests_.unanswered().size();
      read_to_refuse_ = received + std::max(received, parser.needed());
      break;
    }
    // redis-cli --pipe ends its pipeline with an ECHO, and waits until it gets the echoed text.
    const bool echoes = has_refused_ && request->command->id == CommandId::kEcho && !answered_.subscribed();
    has_refused_ = true;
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
