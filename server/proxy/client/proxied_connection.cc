#include "server/proxy/client/proxied_connection.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/proxy/client/reply_kinds.h"
#include "server/proxy/client/request_kinds.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using protocol::is_in_doubt;
using protocol::is_misrouted;
using protocol::is_note;
using protocol::without_mark;

constexpr std::uint64_t kSurelyBlocked_ms = 1000;  // the leader does not report that WAIT has blocked
constexpr std::uint64_t kUsualHandshakeMax_ms = 10;
constexpr std::string_view kTooLate =
    "The command did not run: the client had disconnected before the leader could be reached";

}  // namespace

// ---- The client

void ProxiedConnection::from_client(std::string_view bytes) {
  client_.received(bytes.size(), now_ms_);
  if (writer_.is_raw()) {
    to_leader().append(bytes);
    return;
  }
  requests_.append(bytes, now_ms_);
  send_requests();
}

void ProxiedConnection::set_client_unread(bool unread) {
  if (session_.paused() == unread) return;
  session_.set_paused(unread);
  if (answered().subscribed()) {
    gap_.set_unread(unread);
    if (!unread) session_.renew();
  }
  if (!unread) send_requests();
}

void ProxiedConnection::hang_up() {
  client_.hang_up(now_ms_);
  if (!must_stay_writable()) end_session();
  if (attachment_.searching() && attachment_.is_too_late_for(client_)) refuse_waiting(kTooLate);
  send_requests();
}

// Returns true while the proxy may have to resend requests of a client that has half-closed its connection. The leader
// must still learn soon that a blocked client has gone, or it would pop an element for it.
bool ProxiedConnection::must_stay_writable() const {
  if (!session_.active() || !requests_.any_in_flight()) return false;
  if (!requests_.oldest_may_block()) return true;
  const bool is_last = requests_.in_flight().size() == 1 && requests_.unsent().empty();
  return !is_last && !requests_.oldest().blocked && now_ms_ < requests_.oldest().since_ms + kSurelyBlocked_ms;
}

void ProxiedConnection::end_session() {
  if (session_.end() && writer_.ahead() == 0 && !writer_.is_raw()) {
    to_leader() += protocol::encode(protocol::EndSession{});
  }
}

bool ProxiedConnection::sent_all() const {
  if (!client_.half_closed() || !writer_.output().empty() || session_.active()) return false;
  return (may_send() && !writer_.is_held_back() && !writer_.is_throttled()) ||
         (state_.is_stale() && !settling() && requests_.unsent().empty());
}

bool ProxiedConnection::has_blocked() const {
  return requests_.oldest_may_block() && now_ms_ >= requests_.oldest().since_ms + kUsualReplyMax_ms;
}

// Closing the stream withdraws a blocked pop. As after a failover, the leader then tells whether it was served first.
void ProxiedConnection::stop() {
  client_.stop();
  if (has_blocked() && planted::is(planted::Bug::kPopClosedWithoutOutcome)) client_.close(CloseReason::kProxyStopping);
  if (has_blocked() && !client_.closing()) lost();
  if (!awaits_reply() && !state_.is_restoring()) client_.close(CloseReason::kProxyStopping);
}

// ---- Requests

// No request of the client is sent before the leader has accepted its user and its database.
bool ProxiedConnection::may_send() const {
  if (session_.needs_begin() && writer_.ahead() == 0) return false;
  return attachment_.open() && !client_.closing() && !client_.stopped() && !state_.is_restoring() && !settling() &&
         !state_.is_stale() && writer_.mode() != RequestWriter::Mode::kAwaitsReplication &&
         !attachment_.awaits_router(now_ms_);
}

void ProxiedConnection::send_requests() {
  if (attachment_.has_successor() && !requests_.any_in_flight() && reader_.is_between_replies() && !client_.closing()) {
    attachment_.follow_successor();
    return leave_leader();
  }
  if (writer_.is_raw()) return;
  if (client_.half_closed() && !must_stay_writable()) end_session();
  if (session_.needs_begin() && !requests_.any_in_flight() && writer_.ahead() == 0) {
    state_.send_step({.request = session_.begin_request(), .kind = Step::Kind::kMayFail}, to_leader());
  }
  if (!may_send()) return;
  // The session's preface goes before the first request of which the leader has nothing yet.
  std::size_t preface_at = std::string::npos;
  do {
    if (writer_.ahead() == 0) preface_at = std::min(preface_at, to_leader().size());
  } while (send_next() && may_send());
  if (preface_at != std::string::npos) to_leader().insert(preface_at, session_.take_preface());
  if (may_send() && !writer_.is_held_back() && !sends_only_whole()) send_unfinished();
  requests_.compact();
}

// A deferred request is followed by RETRY, which the leader could not parse after an incomplete or malformed request.
bool ProxiedConnection::sends_only_whole() const {
  return session_.active() && requests_.any_in_flight();
}

// Returns true if a complete request was sent.
bool ProxiedConnection::send_next() {
  const std::string_view unsent = requests_.unsent();
  const resp::RequestParser::Outcome outcome = writer_.parse(unsent);
  if (outcome == resp::RequestParser::Outcome::kRequest) {
    return send(writer_.parser().arguments(), unsent.substr(0, writer_.parser().consumed()));
  }
  if (outcome == resp::RequestParser::Outcome::kError) {
    writer_.note_malformed(/*passes_on=*/!sends_only_whole());
  } else {
    requests_.skip(writer_.write_empty_lines(unsent));
  }
  return false;
}

bool ProxiedConnection::send(std::span<const std::string_view> arguments, std::string_view raw) {
  const commands::Command& command = command_of(arguments);
  const WriteSession::Kind kind = session_.kind_of(command, arguments, state_.sent(), is_routed());
  if (!session_.admit(command, kind, requests_.in_flight().size(), writer_.ahead() > 0)) {
    writer_.hold_back();
    return false;
  }
  const bool recorded = kind == WriteSession::Kind::kLogged || kind == WriteSession::Kind::kUndecided;
  SentRequest request = state_.describe(command, arguments, recorded, now_ms_);
  request.size = raw.size();
  std::string substitute;
  if (request.discards) {
    substitute = "*1\r\n$7\r\nDISCARD\r\n";
  } else if (!requests_.any_in_flight() && !requests_.oldest().retry_as.empty()) {
    substitute = requests_.oldest().retry_as;
  } else if (command.where == commands::Where::kLocal || command.id == CommandId::kClientOnce) {
    if (!is_routed()) substitute = replace_forgery(command, arguments);
    if (substitute.empty()) substitute = ConnectionState::substitute(command, arguments);
  }
  if (!substitute.empty() && writer_.ahead() > 0) {  // the leader already has a part of the original
    client_.close(CloseReason::kProtocolError);
    return false;
  }
  writer_.write_request(raw, substitute);
  if (asks_for_stream(command)) writer_.await_replication();
  requests_.push(std::move(request), now_ms_);
  return true;
}

// Forwards the beginning of an incomplete request, so that the leader's limits on request size apply. Holds back a long
// request until its turn, and a short one that the proxy may have to replace with a substitute.
void ProxiedConnection::send_unfinished() {
  const std::string_view begun = writer_.beginning(requests_.unsent());
  if (!writer_.is_raw()) {
    if (writer_.needs_turn(begun) && !is_routed() && authenticated()) return;
    const bool may_be_exec = state_.sent().watch_broken() && begun.size() <= ReplyReader::kWholeMax;
    if (may_be_exec || may_need_substitute(begun, writer_.parser().needed())) return;
  }
  if (writer_.ahead() == 0 && !begun.empty()) to_leader() += session_.take_preface(/*confirms_all=*/true);
  writer_.write_beginning(begun);
}

// ---- Replies

bool ProxiedConnection::from_leader(std::string_view bytes) {
  using Kind = ReplyReader::Piece::Kind;
  attachment_.note_heard(now_ms_);
  gap_.received(bytes.size());
  bool only_messages = reader_.is_between_replies();
  while (!bytes.empty() && !attachment_.wants_another() && !client_.closing()) {
    if (writer_.replicates() || (reader_.is_between_replies() && !begin_reply(bytes.front()))) {
      client_.output().append(bytes);
      return false;
    }
    only_messages = only_messages && (position_.expects_message() || bytes.front() == protocol::kPositionType);
    const ReplyReader::Piece piece = reader_.read(bytes);
    if (piece.kind == Kind::kReply) {
      take(piece.bytes);
    } else if (piece.kind == Kind::kPart) {
      replier_.pass_part(piece.bytes);
    } else if (reader_.partial().size() > collected_max() && can_pass_reply()) {
      begin_passing();
    }
    reader_.release();
  }
  if (only_messages && bytes.empty() && reader_.is_between_replies()) return true;
  if (state_.is_stale() && !requests_.any_in_flight()) rewind();
  send_requests();
  check_invariants();
  return false;
}

// Prepares for a reply that begins with `type`. Returns false if a replication stream begins there instead.
bool ProxiedConnection::begin_reply(char type) {
  const bool is_for_oldest = requests_.any_in_flight() && !outcomes_.is_settling() && !state_.is_inside_reply();
  if (!is_for_oldest || type == protocol::kPositionType) return true;
  const commands::Command& command = *requests_.in_flight().front().command;
  if (ReplyMatcher::splits(answered(), command)) reader_.split_next_array();
  if (!asks_for_stream(command) || std::string_view("-|>*").contains(type)) return true;
  writer_.begin_replication();
  requests_.pop(now_ms_);
  to_leader() += requests_.take_unsent();
  attachment_.forget_successor();  // a deposed leader keeps sending the stream
  return false;
}

std::size_t ProxiedConnection::collected_max() const {
  const bool wants_whole = session_.active() || is_routed() || position_.expects_message();
  return std::max(ReplyReader::kWholeMax, wants_whole ? reader_.whole_reply_max() : 0);
}

// A reply cannot be passed on if it is for the proxy, or if earlier replies are missing.
bool ProxiedConnection::can_pass_reply() const {
  if (reader_.partial().empty() || is_note(reader_.partial())) return false;
  if (is_push(reader_.partial())) return !is_routed();
  if (outcomes_.is_settling() || !requests_.any_in_flight()) return false;
  const RoutedReplies* const routed = replier_.routed();
  return routed == nullptr || (routed->allows_parts() && routed->empty() && !requests_.in_flight().front().has_parts);
}

void ProxiedConnection::begin_passing() {
  const std::string_view beginning = reader_.begin_passing();
  if (is_push(beginning)) {
    position_.on_push();
    reader_.append(beginning, client_.output());
  } else if (!answer(beginning)) {
    reader_.drop_rest();
  }
}

void ProxiedConnection::take(std::string_view reply) {
  if (position_.expects_message()) return push(reply);
  if (reply.front() == protocol::kPositionType) return position_.on_line(reply);
  if (attachment_.paused() && !is_note(reply) && !is_push(reply)) attachment_.note_unpaused();
  if (protocol::has_mark(reply) && protocol::refusal_in(reply) == protocol::Refusal::kClosed) {
    client_.close(CloseReason::kClosedByNode);
  } else if (is_note(reply)) {
    on_note(protocol::Note(reply));
  } else if (is_push(reply)) {
    push(reply);
  } else if (attachment_.handshake().pending()) {
    on_handshake_reply(without_mark(reply));
  } else if (state_.is_restoring()) {
    on_step_reply(reply);
  } else if (protocol::is_deferred(reply)) {
    on_deferral();
  } else if (outcomes_.is_settling() || (!state_.is_inside_reply() && refuses(requests_.in_flight().front(), reply))) {
    on_refusal(reply);
  } else {
    answer(reply);
  }
}

// Whether the reply belongs to no request: a published message, an invalidation, or a line of MONITOR.
bool ProxiedConnection::is_push(std::string_view reply) const {
  if (attachment_.handshake().pending() || state_.is_inside_reply()) return false;
  if (!state_.is_restoring() && outcomes_.settled() == requests_.in_flight().size()) return true;
  if (reply.front() == '+') return answered().monitors() && reply.size() > 1 && reply[1] >= '0' && reply[1] <= '9';
  if (reply.front() == '>') return !protocol::first_element(reply).ends_with("subscribe");
  return reply.front() == '*' && answered().subscribed() && !answered().resp3() &&
         protocol::first_element(reply).ends_with("message");
}

// Each part takes the notes that concern it. Unknown ones are ignored, so that later releases can add some.
void ProxiedConnection::on_note(const protocol::Note& note) {
  attachment_.on_note(note);
  session_.on_note(note);
  if (!outcomes_.is_settling()) requests_.on_note(note);
  if (state_.on_note(note)) push(answered().cache_flush());
  if (note.as<protocol::note::Missed>()) client_.close(CloseReason::kMissedMessage);
}

// Returns whether the client gets this part of the reply to the oldest request.
bool ProxiedConnection::answer(std::string_view reply) {
  const bool shown = replier_.answer_front(reply);
  if (!requests_.any_in_flight()) writer_.cancel_replication();  // the node has refused SYNC, if that was the request
  return shown;
}

void ProxiedConnection::push(std::string_view message) {
  position_.on_push();
  replier_.push(message);
}

// Continues with the oldest unanswered request, in the state that the answered ones have left.
void ProxiedConnection::rewind() {
  requests_.rewind();
  state_.rewind();
}

void ProxiedConnection::check_invariants() const {
  if (client_.closing()) return;
  ensure(writer_.ahead() <= requests_.unsent().size(), "the leader has only what the client has sent");
  ensure(!outcomes_.is_settling() || outcomes_.settled() < requests_.in_flight().size(),
         "a leader is left once all its requests have an outcome");
  ensure(!requests_.any_in_flight() || (attachment_.open() && !state_.is_restoring() && !outcomes_.is_awaited()),
         "requests go only to a leader that has the connection's state, and knows what has run");
  ensure(!state_.is_inside_reply() || requests_.any_in_flight(), "a request is kept until its reply is complete");
}

// ---- Arriving at a leader

void ProxiedConnection::connected() {
  ensure(!requests_.any_in_flight(), "a stream is opened only when the previous one is settled");
  const RequestQueue::Oldest& oldest = requests_.oldest();
  std::optional<Handshake::InterruptedWait> wait;
  if (oldest.interrupted) wait = {.waited_ms = now_ms_ - oldest.since_ms, .rank = oldest.rank};
  to_leader() = attachment_.begin(wait);
}

void ProxiedConnection::on_handshake_reply(std::string_view reply) {
  using enum Handshake::Outcome;
  switch (const auto outcome = attachment_.handshake().on_reply(reply, answered(), requests_.oldest().interrupted)) {
    case kAccepted:
      if (!attachment_.accept(client_)) return leave_leader();
      state_.note_accepted();
      replier_.end_outage();
      if (!outcomes_.is_awaited()) return restore();
      return state_.send_step({.request = session_.outcome_request(), .kind = Step::Kind::kMayFail}, to_leader());
    case kTryAnother:
      note_refusal(reply);
      return leave_leader();
    case kRejected:
      replier_.answer_decided();
      push(reply);
      return client_.close(CloseReason::kRejected);
    case kDismissed:
    case kStateLost:
      replier_.answer_decided();
      client_.close(outcome == kDismissed ? CloseReason::kClosedByNode : CloseReason::kStateLost);
  }
}

void ProxiedConnection::restore() {
  ConnectionState::Move move{.reports_lost_watches = is_routed() && authenticated()};
  resume_messages(move);
  if (const Handshake& handshake = attachment_.handshake(); handshake.sends_address()) {
    state_.send_step({.request = handshake.address_request(), .kind = Step::Kind::kMayFail}, to_leader());
  }
  state_.restore(move, to_leader());
  session_.connected();  // `send_requests` begins it, as the last step
  if (!state_.is_restoring()) finish_restoring();
}

// Adds the requests with which a subscriber continues at a new leader.
void ProxiedConnection::resume_messages(ConnectionState::Move& move) {
  const bool is_subscribed = answered().subscribed();
  if (!is_subscribed) position_ = {};
  protocol::ReplayMessages replay;
  const std::uint64_t waiting_since_ms = std::max(requests_.waiting_since_ms(), requests_.oldest().since_ms);
  auto parser = resp::RequestParser::without_limits();
  if (now_ms_ >= waiting_since_ms + kUsualHandshakeMax_ms && begins_with_request(parser, requests_.unanswered()) &&
      command_of(parser.arguments()).changes_subscriptions()) {
    replay.changes_waited_ms = now_ms_ - waiting_since_ms;
    if (!is_subscribed) position_.begin_at(waiting_since_ms + 1);
  }
  if (position_.is_known()) {
    move.set_position = position_.request(now_ms_);
    move.replay = protocol::encode(replay);
    position_.set_replay_paused(replay.changes_waited_ms.has_value());
  }
  const std::optional<protocol::CheckMissed> question = gap_.take_question(now_ms_);
  if (question && is_subscribed) move.check_missed = protocol::encode(*question);
}

// The session begins again, because the leader has numbered a request that the session does not know.
void ProxiedConnection::resume_replay() {
  if (!may_send() || !requests_.unanswered().empty()) return;
  position_.set_replay_paused(false);
  state_.send_step({.request = protocol::encode(protocol::ReplayMessages{}), .kind = Step::Kind::kMayFail},
                   to_leader());
  session_.renew();
  send_requests();
}

void ProxiedConnection::on_step_reply(std::string_view reply) {
  if (is_misrouted(reply) || is_redirect(reply)) {
    if (is_misrouted(reply)) state_.answered().break_watch();  // a watched key has moved to another shard
    note_refusal(reply);
    return leave_leader();
  }
  reply = without_mark(reply);
  if (const std::optional<CloseReason> failure = state_.on_step_reply(reply)) return client_.close(*failure);
  if (outcomes_.is_awaited()) return on_outcome(reply);
  session_.on_step_reply(reply);
  if (!state_.is_restoring()) finish_restoring();
}

void ProxiedConnection::on_outcome(std::string_view reply) {
  const bool any_has_run = outcomes_.learn(reply);
  if (any_has_run && is_routed()) session_.set_awaits_forwarding(true);  // the note may have been lost
  replier_.answer_decided();
  if (!answered().can_rebuild()) client_.close(CloseReason::kStateLost);
  if (!client_.closing()) restore();
}

// The function also runs after a session was renewed at the same leader.
void ProxiedConnection::finish_restoring() {
  // Make a tracking client flush its cache: it has missed all invalidations since the previous stream ended.
  if (gap_.has_begun() || state_.has_assumption()) push(answered().cache_flush());
  gap_.end();
  if (!session_.needs_begin()) gap_.on_later_reply();
  attachment_.note_restored();
  rewind();
}

// The leader has run neither the oldest request nor any later one. It forgets what they have done to the transaction
// and the watched keys, and gets all of them again.
void ProxiedConnection::on_deferral() {
  session_.deferred(*requests_.in_flight().front().command);
  writer_.restart();
  rewind();
  if (!answered().keeps_transaction()) return client_.close(CloseReason::kStateLost);
  state_.restore_after_deferral(to_leader());
}

// ---- Leaving a leader

// Returns true if the request is a matter for the next leader, which knows from the session or id whether it has run.
bool ProxiedConnection::refuses(const SentRequest& request, std::string_view reply) const {
  if (!protocol::has_mark(reply)) return false;  // a script can return any error, even after writing
  if (is_misrouted(reply)) return !is_routed();  // the next stream will be handed over to a router
  return is_redirect(reply) ||
         (is_in_doubt(reply) && outcomes_.may_resolve_doubt(request, attachment_.term(), now_ms_));
}

void ProxiedConnection::on_refusal(std::string_view reply) {
  if (!session_.active()) return settle(reply);
  note_refusal(reply);
  outcomes_.refuse(requests_.in_flight(), reply, attachment_.term());
  leave_leader();
}

// Takes the reply to a request that was refused, or that came after a refused one. Without a session no later leader
// can tell what has run, so the proxy waits for the node's reply to every request.
void ProxiedConnection::settle(std::string_view reply) {
  Outcomes::Requests& in_flight = requests_.in_flight();
  const SentRequest& request = in_flight[outcomes_.settled()];
  if (refuses(request, reply)) {
    note_refusal(reply);
    outcomes_.settle_refusal(in_flight, reply, attachment_.term(), now_ms_);
  } else {
    // Only the oldest request's multi-part reply can be matched.
    if (request.has_parts && without_mark(reply).front() != '-') client_.close(CloseReason::kReplyCut);
    outcomes_.settle_reply(in_flight, reply);
  }
  if (outcomes_.settled() == in_flight.size() && !client_.closing()) leave_leader();
}

void ProxiedConnection::note_refusal(std::string_view refusal) {
  attachment_.note_refusal(refusal);
  if (is_misrouted(refusal) && !is_routed()) attachment_.await_router(now_ms_);
}

// Returns true if the leader may have sent a subscriber old messages that have not arrived.
bool ProxiedConnection::lags_in_messages() const {
  return answered().subscribed() && (gap_.may_lag() || session_.paused() || is_message(reader_.partial()));
}

// Returns why the client would have to be closed if the stream were lost now, or nothing.
std::optional<CloseReason> ProxiedConnection::cost_of_leaving() const {
  const auto shuts_down = [](const SentRequest& request) { return request.command->id == CommandId::kShutdown; };
  if (client_.closing()) return client_.close_reason();
  if (std::ranges::any_of(requests_.in_flight(), shuts_down)) return CloseReason::kShutdown;
  if (sent_all()) return CloseReason::kClientLeft;
  if (writer_.is_raw()) return writer_.replicates() ? CloseReason::kStreamCut : CloseReason::kProtocolError;
  if (reader_.is_passing() || state_.is_inside_reply()) return CloseReason::kReplyCut;
  if (lags_in_messages() && !position_.is_known()) return CloseReason::kMissedMessage;
  // A request that seemed queued by MULTI may have run.
  if (state_.is_stale() && requests_.any_in_flight() && !session_.active()) return CloseReason::kStateLost;
  return std::nullopt;
}

bool ProxiedConnection::can_move() const {
  const auto would_fail = [this](const SentRequest& request) { return outcomes_.would_fail(request); };
  return attachment_.open() && !cost_of_leaving() && std::ranges::none_of(requests_.in_flight(), would_fail);
}

void ProxiedConnection::lost(std::uint64_t complete_ms) {
  attachment_.note_heard(complete_ms);
  if (const std::optional<CloseReason> reason = cost_of_leaving()) return client_.close(*reason);
  if (attachment_.open()) gap_.begin_in_stream(lags_in_messages() ? 0 : attachment_.heard_ms());
  attachment_.note_lost();
  outcomes_.lose(requests_.in_flight(), state_.is_stale());
  leave_leader();
}

void ProxiedConnection::closed() {
  if (attachment_.open()) attachment_.handshake().closed_by_leader();
  lost(now_ms_);
}

// A client that closes now cannot count on its requests running before those of its next connection.
void ProxiedConnection::note_cut_off() {
  attachment_.note_cut_off();
  if (attachment_.is_too_late_for(client_)) refuse_waiting(kTooLate);
}

void ProxiedConnection::shard_replaced() {
  if (attachment_.handshake().term() == 0 || planted::is(planted::Bug::kResentAfterRestore)) return;
  if (!client_.closing()) lost();
  if (!client_.closing()) replier_.answer_decided();
  client_.close(CloseReason::kShardReplaced);
}

void ProxiedConnection::leave_leader() {
  if (requests_.any_in_flight()) {
    outcomes_.abandon(requests_.withdraw());
    if (!outcomes_.is_awaited()) replier_.answer_decided();
  }
  session_.leave();
  if (attachment_.open()) gap_.begin(now_ms_);
  attachment_.leave(/*is_restored=*/!state_.is_restoring());
  gap_.on_stream_end();
  position_.on_stream_end();
  writer_.reset();
  reader_.reset();
  state_.drop_steps();
  rewind();
  requests_.compact();
  if (attachment_.is_too_late_for(client_)) refuse_waiting(kTooLate);
}

void ProxiedConnection::give_up_outcome() {
  if (attachment_.open()) return;
  session_.set_awaits_forwarding(false);
  replier_.answer_decided();
}

std::size_t ProxiedConnection::refuse_waiting(std::string_view why) {
  if (attachment_.open()) return 0;
  give_up_outcome();
  return replier_.refuse_waiting(why);
}

}  // namespace redraft::proxy
