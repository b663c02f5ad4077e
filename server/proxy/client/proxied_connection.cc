#include "server/proxy/client/proxied_connection.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/commands/scripts.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy/link/node_protocol.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;

// How long a change of a client's state waits for a shard without a leader, and for a leader that does not answer.
constexpr std::uint64_t kStateWaitMax_ms = 1000;
constexpr std::uint64_t kStateSilenceMax_ms = 4000;

}  // namespace

// ---- The client's side

void ProxiedConnection::from_client(std::string_view bytes) {
  if (to_client_.size() < kWholeMax) bytes_in_when_read_ = bytes_in_;
  bytes_in_ += bytes.size();
  input_ms_ = now_ms_;
  if (stream_.is_raw()) {
    stream_.output.append(bytes);
    return;
  }
  requests_.append(bytes);
  send_requests();
}

void ProxiedConnection::end_session() {
  if (session_.end() && stream_.ahead == 0 && !stream_.is_raw()) stream_.output += WriteSession::kEndRequest;
}

bool ProxiedConnection::sent_all() const {
  const bool none_is_left =
      (may_send() && !stream_.held_back) || (sent_is_stale_ && !settling() && requests_.unsent().empty());
  return half_closed() && none_is_left && stream_.output.empty() && !session_.may_defer();
}

bool ProxiedConnection::full(std::size_t bytes_max, bool knows_leader) const {
  if (!open() && (searching() || !knows_leader) && requests_.unanswered().size() > kLeaderlessMax) {
    auto parser = resp::RequestParser::without_limits();
    if (begins_with_request(parser, requests_.unanswered())) return true;
  }
  const bool much = requests_.unanswered().size() > bytes_max;
  return stream_.output.size() > bytes_max || (much && (!may_send() || !queue_.empty() || stream_.held_back));
}

bool ProxiedConnection::unread(std::size_t tolerated_bytes) const {
  return to_client_.size() > std::max<std::uint64_t>({kUnreadMax, tolerated_bytes, bytes_in_ - bytes_in_when_read_});
}

void ProxiedConnection::set_client_unread(bool unread) {
  if (session_.paused() == unread) return;
  session_.set_paused(unread);
  if (answered_.subscribed()) {
    stream_.backlog = unread ? Stream::Backlog::kPossible : Stream::Backlog::kBeingChecked;
    if (!unread) session_.renew();
  }
  if (!unread) send_requests();
}

// No request of the client is sent before the leader has accepted its user and its database.
bool ProxiedConnection::may_send() const {
  if (!queue_.empty() && is_unsupported_id(queue_.back())) return false;
  if (session_.needs_begin() && stream_.ahead == 0) return false;
  return open() && !over_ && !stopped_ && stream_.steps.empty() && !settling() && !sent_is_stale_ &&
         stream_.mode != Stream::Mode::kAwaitsReplication && !awaits_router();
}

// Returns true for a CLIENT ONCE sent to a leader of release 76a1af7. Such a leader rejects it and would run the next
// command without the idempotency key, so the proxy sends nothing more and closes the connection after the error.
bool ProxiedConnection::is_unsupported_id(const Request& request) const {
  return handshake_.is_first_release() && request.command->id == CommandId::kClientOnce && !request.queued;
}

void ProxiedConnection::send_requests() {
  if (stream_.successor && queue_.empty() && stream_.scanner.ended() && !over_) {
    leader_ = *stream_.successor;
    return leave_leader();
  }
  if (stream_.is_raw()) return;
  if (half_closed() && !must_stay_writable()) end_session();
  const bool begins = session_.needs_begin() && queue_.empty() && stream_.ahead == 0;
  if (begins) send_step({.request = session_.begin_request(misrouted_), .kind = Step::Kind::kMayFail});
  if (!may_send()) return;
  // The session's preface goes before the first request of which the leader has nothing yet.
  std::size_t preface_at = std::string::npos;
  // A deferred request is followed by RETRY, which the leader could not parse after an incomplete or malformed request.
  const auto sends_only_whole = [this] { return session_.may_defer() && !queue_.empty(); };
  bool whole = true;
  while (whole && may_send()) {
    if (stream_.ahead == 0) preface_at = std::min(preface_at, stream_.output.size());
    const std::string_view left = requests_.unsent();
    const resp::RequestParser::Outcome outcome = stream_.parser.parse(left);
    if (outcome == resp::RequestParser::Outcome::kError) {
      if (!sends_only_whole()) stream_.mode = Stream::Mode::kMalformed;
      stream_.held_back = false;
      stream_.parser = resp::RequestParser::without_limits();
      break;
    }
    const std::string_view taken = left.substr(0, stream_.parser.consumed());
    whole = outcome == resp::RequestParser::Outcome::kRequest;
    stream_.held_back = whole && !send(stream_.parser.arguments(), taken);
    if (stream_.held_back) break;
    requests_.mark_sent(taken.size());
    if (!whole) {  // empty lines
      if (stream_.ahead < taken.size()) stream_.output.append(taken.substr(stream_.ahead));
      if (queue_.empty()) {
        requests_.mark_answered(taken.size());
      } else {
        queue_.back().size += taken.size();
      }
    }
    stream_.ahead -= std::min(stream_.ahead, taken.size());
  }
  if (preface_at != std::string::npos) stream_.output.insert(preface_at, session_.take_preface());
  if (may_send() && !stream_.held_back && !sends_only_whole()) send_unfinished();
  requests_.compact();
}

// Forwards the beginning of an incomplete request, so that the leader's limits on request size apply. Holds back only a
// short request that the proxy may have to replace with a substitute.
void ProxiedConnection::send_unfinished() {
  const std::string_view begun = requests_.unsent();
  const bool may_be_exec = sent_.watch_broken() && begun.size() <= kWholeMax;
  if (!stream_.is_raw() && (may_be_exec || may_need_substitute(begun, stream_.parser.needed()))) return;
  if (stream_.ahead == 0 && !begun.empty()) stream_.output += session_.take_preface(/*confirms_all=*/true);
  stream_.output.append(begun.substr(stream_.ahead));
  stream_.ahead = begun.size();
}

// Returns false if the request has to wait for the replies of earlier ones.
bool ProxiedConnection::send(Arguments arguments, std::string_view raw) {
  const commands::Command& command = command_of(arguments);
  const WriteSession::Kind kind = session_.kind_of(command, sent_, routed_);
  if (!session_.admit(kind, queue_.size(), stream_.ahead > 0)) return false;
  Request request = describe(command, arguments, raw.size(), kind == WriteSession::Kind::kLogged);
  if (queue_.empty() && !oldest_.interrupted) oldest_.since_ms = now_ms_;
  std::string substitute;
  if (request.discards) {
    substitute = "*1\r\n$7\r\nDISCARD\r\n";
  } else if (queue_.empty() && !oldest_.retry_as.empty()) {
    substitute = oldest_.retry_as;
  } else if (request.command->where == commands::Where::kLocal || request.command->id == CommandId::kClientOnce) {
    substitute = routed_ ? std::string() : replace_forgery(*request.command, arguments);
    if (substitute.empty()) substitute = ConnectionState::substitute(*request.command, arguments);
  }
  if (!substitute.empty() && stream_.ahead > 0) {  // the leader already has a part of the original
    over_ = true;
    return true;
  }
  stream_.output.append(substitute.empty() ? raw.substr(stream_.ahead) : substitute);
  if (asks_for_stream(*request.command)) stream_.mode = Stream::Mode::kAwaitsReplication;
  queue_.push_back(std::move(request));
  return true;
}

// Classifies the next request, on the assumption that all earlier ones succeed.
ProxiedConnection::Request ProxiedConnection::describe(const commands::Command& command, Arguments arguments,
                                                       std::size_t size, bool recorded) {
  Request request{.command = &command, .size = size, .recorded = recorded};
  request.queued = sent_.queues(command);
  request.discards = command.id == CommandId::kExec && sent_.discards_exec();
  request.in_doubt = command.id == CommandId::kExec ? sent_.exec_writes() : !request.queued && !is_repeatable(command);
  if (!recorded) ids_.describe(request, sent_);
  if (sent_.concerns(command)) {
    request.has_parts =
        ReplyMatcher::splits(sent_, command) ? !request.discards : !request.queued && command.changes_subscriptions();
    sent_.apply(command, arguments);
  }
  return request;
}

// ---- The leader's side

void ProxiedConnection::from_leader(std::string_view bytes) {
  last_input_ms_ = now_ms_;
  stream_.bytes_received += bytes.size();
  while (!bytes.empty() && !wants_another() && !over_) {
    if (replicates() || (stream_.scanner.ended() && !begin_reply(bytes.front()))) {
      to_client_.append(bytes);
      return;
    }
    const std::string_view part = bytes.substr(0, stream_.scanner.scan(bytes));
    bytes.remove_prefix(part.size());
    if (stream_.long_reply != Stream::LongReply::kNone) {
      if (stream_.long_reply == Stream::LongReply::kShown) to_client_.append(part);
      if (stream_.scanner.ended()) stream_.long_reply = Stream::LongReply::kNone;
    } else if (stream_.scanner.ended() && stream_.partial.empty()) {
      take(part);
    } else {
      stream_.partial.append(part);
      if (stream_.scanner.ended()) {
        take(std::exchange(stream_.partial, {}));
      } else if (stream_.partial.size() > (session_.active() && !lacks_memory_ ? kWholeInSessionMax : kWholeMax)) {
        begin_passing();
      }
    }
  }
  if (sent_is_stale_ && queue_.empty()) rewind();
  send_requests();
  check_invariants();
}

// Prepares for a reply that begins with `type`. Returns false if a replication stream begins there instead.
bool ProxiedConnection::begin_reply(char type) {
  if (queue_.empty() || stream_.settled > 0 || matcher_.incomplete()) return true;
  const commands::Command& command = *queue_.front().command;
  if (ReplyMatcher::splits(answered_, command)) stream_.scanner.split_next_array();
  if (!asks_for_stream(command) || std::string_view("-|>*").find(type) != std::string_view::npos) return true;
  ensure(queue_.size() == 1 && stream_.ahead == 0, "nothing is sent after SYNC until the node has accepted it");
  stream_.output.append(requests_.unsent());
  requests_ = {};
  queue_.clear();
  stream_.successor.reset();
  stream_.mode = Stream::Mode::kReplicating;
  return false;
}

// Starts forwarding a long, incomplete reply to the client, unless it is for the proxy or earlier replies are missing.
void ProxiedConnection::begin_passing() {
  if (routed_ || is_note(stream_.partial)) return;
  if (is_push(stream_.partial)) {
    to_client_.append(stream_.partial);
    stream_.long_reply = Stream::LongReply::kShown;
  } else if (stream_.settled == 0 && !queue_.empty()) {
    stream_.long_reply = answer_front(stream_.partial) ? Stream::LongReply::kShown : Stream::LongReply::kSuppressed;
  } else {
    return;
  }
  std::string().swap(stream_.partial);
}

void ProxiedConnection::take(std::string_view reply) {
  if (own_error_in(reply).starts_with(kDismissed)) {
    over_ = true;
  } else if (is_note(reply)) {
    on_note(Note(reply));
  } else if (is_push(reply)) {
    push(reply);
  } else if (handshake_.pending()) {
    on_handshake_reply(without_mark(reply));
  } else if (!stream_.steps.empty()) {
    on_step_reply(reply);
  } else if (reply == kDeferred) {
    on_deferral();
  } else if (stream_.settled > 0 || (!matcher_.incomplete() && refuses(queue_.front(), reply))) {
    session_.active() ? on_refusal(reply) : settle(queue_[stream_.settled], reply);
  } else {
    static_cast<void>(answer_front(reply));
  }
}

// Whether the reply belongs to no request: a published message, an invalidation, or a line of MONITOR.
bool ProxiedConnection::is_push(std::string_view reply) const {
  if (handshake_.pending() || matcher_.incomplete()) return false;
  if (stream_.steps.empty() && stream_.settled == queue_.size()) return true;
  if (reply.front() == '+') return answered_.monitors() && reply.size() > 1 && reply[1] >= '0' && reply[1] <= '9';
  if (reply.front() == '>') return !kind_of(reply).ends_with("subscribe");
  return reply.front() == '*' && answered_.subscribed() && !answered_.resp3() && kind_of(reply).ends_with("message");
}

// Returns the error in a reply that the node itself has made, or an empty string. An older release marks only a few of
// those, so any of its errors counts.
std::string_view ProxiedConnection::own_error_in(std::string_view reply) const {
  if (reply.front() == '-') return handshake_.is_on_link() ? std::string_view() : reply;
  return reply.front() == '|' && reply.starts_with(kNodeSpeaks) ? without_mark(reply) : std::string_view();
}

// Returns true if the request is a matter for the next leader, which knows from the session or id whether it has run.
// A script can return any error, even after writing, so an older release marks the redirects of scripts.
bool ProxiedConnection::refuses(const Request& request, std::string_view reply) const {
  const std::string_view error = own_error_in(reply);
  if (error.empty()) return false;
  if (is_misrouted(reply)) return !routed_;  // the next connection will be handed over to a router
  if (is_redirect(error)) {
    return error.size() < reply.size() || handshake_.is_first_release() || !commands::is_script_call(*request.command);
  }
  if (!is_in_doubt(error)) return false;
  // A read that goes through the log can get INDOUBT too. A second one in a term is final.
  const bool session_tells = session_.active() && (request.recorded || (!request.in_doubt && !request.queued));
  return session_tells ? oldest_.doubted_term != term() : resends_by_id(request);
}

// Takes the next part of the reply to the oldest request. Returns whether the client gets that part.
bool ProxiedConnection::answer_front(std::string_view reply) {
  ensure(!queue_.empty(), "a reply that is no push message has a request");
  const Request& request = queue_.front();
  const bool misrouted = is_misrouted(reply);
  if (!misrouted) reply = without_mark(reply);
  std::string cancelled;
  if (request.discards && reply.front() != '-') {
    reply = cancelled = answered_.reply_to_cancelled_exec();
  } else if (request.discards) {
    over_ = true;  // the user may not run DISCARD, so the transaction is still open at the leader
  }
  if (misrouted || request.command->id == CommandId::kClientProxied) misrouted_ = misrouted;
  if (misrouted && !oldest_.retry_as.empty()) outputs_.push_back({Output::Kind::kRetryAs, oldest_.retry_as});
  const ReplyMatcher::Verdict verdict =
      matcher_.take(answered_, *request.command, requests_.unanswered().substr(0, request.size), without_mark(reply));
  if (verdict.shown) to_client_.append(reply);
  // If CLIENT REPLY suppresses this reply, only a disconnect can tell the client that a write may be lost.
  if (!verdict.shown && (request.discards || is_in_doubt(reply))) over_ = true;
  if (verdict.failed) sent_is_stale_ = true;
  if (matcher_.incomplete()) return verdict.shown;
  end_output(Output::Kind::kReply);
  session_.answered(reply);
  if (request.command->id == CommandId::kQuit && !verdict.failed) over_ = true;
  if (is_unsupported_id(request)) over_ = true;
  if (asks_for_stream(*request.command)) stream_.cancel_replication();
  requests_.mark_answered(request.size);
  queue_.pop_front();
  oldest_.since_ms = now_ms_;
  oldest_.interrupted = oldest_.blocked = false;
  oldest_.rank = oldest_.doubted_term = 0;
  oldest_.retry_as.clear();
  return verdict.shown;
}

void ProxiedConnection::push(std::string_view message) {
  to_client_.append(message);
  session_.pushed(message);
  if (!message.empty()) end_output(Output::Kind::kPush);
}

// Continues with the oldest unanswered request, in the state that the answered ones have left.
void ProxiedConnection::rewind() {
  requests_.rewind();
  sent_ = answered_;
  sent_is_stale_ = false;
}

void ProxiedConnection::check_invariants() const {
  if (over_) return;
  ensure(stream_.ahead <= requests_.unsent().size(), "the leader has only what the client has sent");
  ensure(queue_.empty() != requests_.any_in_flight(), "the queue has the requests that are sent and unanswered");
  ensure(stream_.settled == 0 || stream_.settled < queue_.size(),
         "the connection is left once all its requests have an outcome");
  ensure(queue_.empty() || (open() && stream_.steps.empty()),
         "requests go only to a leader that has the connection's state");
  ensure(!matcher_.incomplete() || !queue_.empty(), "a request is kept until its reply is complete");
}

// ---- Arriving at a leader

void ProxiedConnection::connected(std::optional<LinkProof> proof) {
  ensure(!open() && !handshake_.pending() && queue_.empty(),
         "a connection is made only when the previous one is settled");
  if (phase_ == Phase::kLeft) phase_ = Phase::kSearching;
  std::optional<Handshake::InterruptedWait> wait;
  if (oldest_.interrupted) wait = {.waited_ms = now_ms_ - oldest_.since_ms, .rank = oldest_.rank};
  stream_.output = handshake_.begin(wait, std::move(proof));
}

void ProxiedConnection::on_handshake_reply(std::string_view reply) {
  switch (const Handshake::Outcome outcome = handshake_.on_reply(reply, answered_, oldest_.interrupted)) {
    case Handshake::Outcome::kAccepted:
      // A node holds a handshake during an election. If it wins, only its term shows that the leader has changed.
      if (gave_up_ && phase_ == Phase::kFirstContact && handshake_.term() > expected_term_) return leave_leader();
      phase_ = Phase::kOpen;
      has_refused_ = false;
      if (deferred_state_ == DeferredState::kUnsent) deferred_state_ = DeferredState::kRestored;
      ids_.on_accepted(handshake_, now_ms_);
      return awaits_outcome() ? send_step({session_.outcome_request()}) : rebuild();
    case Handshake::Outcome::kSendNext:
      stream_.output += handshake_.next_request();
      return;
    case Handshake::Outcome::kTryAnother:
      note_leader(reply);
      return leave_leader();
    case Handshake::Outcome::kRejected:
    case Handshake::Outcome::kClose:
      answer_abandoned();
      if (outcome == Handshake::Outcome::kRejected) push(reply);
      over_ = true;
  }
}

void ProxiedConnection::rebuild() {
  ConnectionState::Move move{.knows_watches = handshake_.knows_watches(),
                             .repeats_watches = handshake_.sends_notes() && departure_ != Departure::kLost,
                             .gap_ms = {}};
  move.reports_lost_watches = routed_ && handshake_.sends_notes() && authenticated();
  if (handshake_.sends_notes() && gap_) move.gap_ms = now_ms_ - gap_->began_ms;
  if (gap_) move.bytes_received = std::exchange(gap_->bytes_received, std::nullopt);
  if (!handshake_.is_on_link()) move.bytes_received.reset();
  if (routed_ && authenticated()) move.after_login = ids_.announcement(answered_, requests_.unanswered());
  if (handshake_.sends_address()) send_step({.request = handshake_.address_request(), .kind = Step::Kind::kMayFail});
  for (Step& step : answered_.rebuild(move)) send_step(std::move(step));
  session_.connected(handshake_.has_sessions());  // `send_requests` begins it, as the last step
  if (stream_.steps.empty()) finish_rebuild();
}

void ProxiedConnection::send_step(Step step) {
  stream_.output += std::exchange(step.request, {});
  stream_.steps.push_back(std::move(step));
}

void ProxiedConnection::on_step_reply(std::string_view reply) {
  if (is_misrouted(reply) || is_redirect(without_mark(reply))) {
    if (is_misrouted(reply)) answered_.break_watch();  // a watched key has moved to another shard
    note_leader(reply);
    return leave_leader();
  }
  reply = without_mark(reply);
  const Step::Kind kind = stream_.steps.front().kind;
  if (--stream_.steps.front().replies == 0) stream_.steps.pop_front();
  if (awaits_outcome()) return on_outcome(reply);
  session_.on_step_reply(reply);
  // Close the client if its state cannot be restored: after a password change, it must not continue as another user.
  if (reply.front() == '-' && kind != Step::Kind::kMayFail) over_ = true;
  if (kind == Step::Kind::kWatchCheck && reply != ":0\r\n") answered_.break_watch();
  if (kind == Step::Kind::kWatchCheck && reply == ":2\r\n") answered_.note_leader_aborts();
  if (stream_.steps.empty() && !over_) finish_rebuild();
}

// The function also runs after a session was renewed at the same leader.
void ProxiedConnection::finish_rebuild() {
  // Make a tracking client flush its cache: it has missed all invalidations since the previous connection ended.
  if (gap_ || deferred_state_ != DeferredState::kNone) push(answered_.cache_flush());
  gap_.reset();
  if (stream_.backlog == Stream::Backlog::kBeingChecked && !session_.needs_begin())
    stream_.backlog = Stream::Backlog::kNone;
  if (departure_ == Departure::kLost) departure_ = Departure::kUnplanned;
  rewind();
}

// Handles a push message from the leader to the proxy. Unknown kinds are ignored, so that later releases can add some.
void ProxiedConnection::on_note(const Note& note) {
  const bool about_oldest = stream_.settled == 0 && !queue_.empty() && commands::may_block(*queue_.front().command);
  if (note.kind() == "transfer") {
    stream_.transferring = true;
  } else if (note.kind() == "moved") {
    stream_.successor = note.word(2);
  } else if (note.kind() == "renew") {
    session_.renew();
  } else if (note.kind() == "blocked" && about_oldest) {
    oldest_.blocked = true;
  } else if (note.kind() == "rank" && about_oldest) {
    oldest_.rank = note.number(2);
  } else if (note.kind() == "retry-as" && about_oldest) {
    oldest_.retry_as = note.word(2);
    oldest_.blocked = true;
  } else if (note.kind() == "watched") {
    answered_.watched_at(note.number(2), note.number(3));
  } else if (note.kind() == "watches") {
    answered_.describe_watches(note.word(2));
  } else if (note.kind() == "verified") {
    answered_.watches_verified(note.number(2));
  } else if (note.kind() == "invalidations") {
    answered_.receive_invalidations();
    if (std::exchange(deferred_state_, DeferredState::kNone) != DeferredState::kNone) push(answered_.cache_flush());
  }
}

// ---- Several shards

// The router could otherwise answer a client that its own leader does not list yet, and that CLIENT KILL would miss.
bool ProxiedConnection::can_hand_over() const {
  if (awaits_router() && !(open() && stream_.steps.empty())) return false;
  return queue_.empty() && abandoned_.empty() && stream_.ahead == 0 && !stream_.is_raw() &&
         stream_.long_reply == Stream::LongReply::kNone && !over_ && !half_closed();
}

ProxiedConnection::Handover ProxiedConnection::hand_over() {
  ensure(can_hand_over(), "a client is handed over only between requests");
  Handover handover{std::string(requests_.unanswered()), std::exchange(to_client_, {}), answered_.take_reply_mode()};
  auto parser = resp::RequestParser::without_limits();
  if (!oldest_.retry_as.empty() && parser.parse(handover.requests) == resp::RequestParser::Outcome::kRequest) {
    handover.requests.replace(0, parser.consumed(), oldest_.retry_as);
  }
  sent_ = answered_;
  requests_ = {};
  stream_.parser = resp::RequestParser::without_limits();
  oldest_ = {};
  awaits_router_until_ms_ = 0;
  routed_ = true;
  return handover;
}

void ProxiedConnection::belong_to(const ProxiedConnection& first) {
  handshake_.share_id(first.handshake_);
  routed_ = true;
}

void ProxiedConnection::assume_login(const ConnectionState& state) {
  ensure(!open(), "an open connection changes its state by requests");
  answered_.copy_login(state);
  sent_ = answered_;
}

bool ProxiedConnection::defer_state_if_silent() {
  if (over_ || planted::is(planted::Bug::kSubscriberNeedsAllShards)) return false;
  if (open() && now_ms_ >= std::max(input_ms_, last_input_ms_) + kStateSilenceMax_ms && can_move()) lost();
  if (open() || over_ || (deferred_state_ != DeferredState::kUnsent && now_ms_ < input_ms_ + kStateWaitMax_ms))
    return false;
  answered_.defer();
  auto parser = resp::RequestParser::without_limits();
  while (begins_with_request(parser, requests_.unanswered())) {
    answered_.apply(*commands::find_command(parser.arguments()), parser.arguments());
    requests_.mark_answered(parser.consumed());
  }
  requests_.compact();
  sent_ = answered_;
  deferred_state_ = DeferredState::kUnsent;
  return true;
}

void ProxiedConnection::break_watch() {
  answered_.break_watch();
  sent_.break_watch();
}

void ProxiedConnection::end_output(Output::Kind kind) {
  if (routed_) outputs_.push_back({kind, std::exchange(to_client_, {})});
}

}  // namespace redraft::proxy
