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
  if (link_.raw) {
    link_.output.append(bytes);
    return;
  }
  requests_.append(bytes);
  send_requests();
}

void ProxiedConnection::end_session() {
  if (session_.end() && link_.ahead == 0 && !link_.raw) link_.output += WriteSession::kEndRequest;
}

bool ProxiedConnection::sent_all() const {
  const bool none_is_left =
      (may_send() && !link_.held_back) || (sent_is_stale_ && !settling() && parsed_ == requests_.size());
  return half_closed_ && none_is_left && link_.output.empty() && !session_.may_defer();
}

bool ProxiedConnection::full(std::size_t bytes_max, bool knows_leader) const {
  if (!link_.open && (searching_ || !knows_leader) && requests_.size() - done_ > kLeaderlessMax) {
    auto parser = resp::RequestParser::without_limits();
    if (begins_with_request(parser, unanswered())) return true;
  }
  const bool much = requests_.size() - done_ > bytes_max;
  return link_.output.size() > bytes_max || (much && (!may_send() || !queue_.empty() || link_.held_back));
}

bool ProxiedConnection::unread() const {
  return to_client_.size() > std::max<std::uint64_t>(kUnreadMax, bytes_in_ - bytes_in_when_read_);
}

void ProxiedConnection::set_client_unread(bool unread) {
  if (session_.paused() == unread) return;
  session_.set_paused(unread);
  if (answered_.subscribed()) {
    link_.backlog = unread ? Link::Backlog::kPossible : Link::Backlog::kBeingChecked;
    if (!unread) session_.renew();
  }
  if (!unread) send_requests();
}

// No request of the client is sent before the leader has accepted its user and its database.
bool ProxiedConnection::may_send() const {
  if (!queue_.empty() && is_unsupported_id(queue_.back())) return false;
  if (session_.needs_begin() && link_.ahead == 0) return false;
  return link_.open && !over_ && link_.steps.empty() && !settling() && !sent_is_stale_ && !link_.awaits_stream &&
         !awaits_router();
}

// Returns true for a CLIENT ONCE sent to a leader of release 76a1af7. Such a leader rejects it and would run the next
// command without the idempotency key, so the proxy sends nothing more and closes the connection after the error.
bool ProxiedConnection::is_unsupported_id(const Request& request) const {
  return handshake_.is_first_release() && request.command->id == CommandId::kClientOnce && !request.queued;
}

void ProxiedConnection::send_requests() {
  if (link_.successor && queue_.empty() && link_.scanner.ended() && !over_) {
    leader_ = *link_.successor;
    return leave_leader();
  }
  if (link_.raw) return;
  if (half_closed_ && !must_stay_writable()) end_session();
  const bool begins = session_.needs_begin() && queue_.empty() && link_.ahead == 0;
  if (begins) send_step({.request = session_.begin_request(misrouted_), .kind = Step::Kind::kMayFail});
  if (!may_send()) return;
  // The session's preface goes before the first request of which the leader has nothing yet.
  std::size_t preface_at = std::string::npos;
  // A deferred request is followed by RETRY, which the leader could not parse after an incomplete or malformed request.
  const auto sends_only_whole = [this] { return session_.may_defer() && !queue_.empty(); };
  bool whole = true;
  while (whole && may_send()) {
    if (link_.ahead == 0) preface_at = std::min(preface_at, link_.output.size());
    const std::string_view left = std::string_view(requests_).substr(parsed_);
    const resp::RequestParser::Outcome outcome = link_.parser.parse(left);
    link_.raw = outcome == resp::RequestParser::Outcome::kError;  // the leader will report the error and disconnect
    if (link_.raw && sends_only_whole()) {
      link_.raw = false;
      link_.parser = resp::RequestParser::without_limits();
      break;
    }
    const std::string_view taken = left.substr(0, link_.parser.consumed());
    whole = outcome == resp::RequestParser::Outcome::kRequest;
    link_.held_back = whole && !send(link_.parser.arguments(), taken);
    if (link_.raw || link_.held_back) break;
    if (!whole) {  // empty lines
      if (link_.ahead < taken.size()) link_.output.append(taken.substr(link_.ahead));
      (queue_.empty() ? done_ : queue_.back().size) += taken.size();
    }
    parsed_ += taken.size();
    link_.ahead -= std::min(link_.ahead, taken.size());
  }
  if (preface_at != std::string::npos) link_.output.insert(preface_at, session_.take_preface());
  if (may_send() && !link_.held_back && !sends_only_whole()) send_unfinished();
  drop_answered();
}

// Forwards the beginning of an incomplete request, so that the leader's limits on request size apply. Holds back only a
// short request that the proxy may have to replace with a substitute.
void ProxiedConnection::send_unfinished() {
  const std::string_view begun = std::string_view(requests_).substr(parsed_);
  const bool may_be_exec = sent_.watch_broken() && begun.size() <= kWholeMax;
  if (!link_.raw && (may_be_exec || may_need_substitute(begun, link_.parser.needed()))) return;
  if (link_.ahead == 0 && !begun.empty()) link_.output += session_.take_preface(/*confirms_all=*/true);
  link_.output.append(begun.substr(link_.ahead));
  link_.ahead = begun.size();
}

// Returns false if the request has to wait for the replies of earlier ones.
bool ProxiedConnection::send(Arguments arguments, std::string_view raw) {
  const commands::Command& command = command_of(arguments);
  const WriteSession::Kind kind = session_.kind_of(command, sent_, routed_);
  if (!session_.admit(kind, queue_.size(), link_.ahead > 0)) return false;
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
  if (!substitute.empty() && link_.ahead > 0) {  // the leader already has a part of the original
    over_ = true;
    return true;
  }
  link_.output.append(substitute.empty() ? raw.substr(link_.ahead) : substitute);
  link_.awaits_stream = asks_for_stream(*request.command);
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
  while (!bytes.empty() && !wants_another_ && !over_) {
    if (streams_ || (link_.scanner.ended() && !begin_reply(bytes.front()))) {
      to_client_.append(bytes);
      return;
    }
    const std::string_view part = bytes.substr(0, link_.scanner.scan(bytes));
    bytes.remove_prefix(part.size());
    if (passing_) {
      if (passing_shown_) to_client_.append(part);
      passing_ = !link_.scanner.ended();
    } else if (link_.scanner.ended() && link_.partial.empty()) {
      take(part);
    } else {
      link_.partial.append(part);
      if (link_.scanner.ended()) {
        take(std::exchange(link_.partial, {}));
      } else if (link_.partial.size() > (session_.active() ? kWholeInSessionMax : kWholeMax)) {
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
  if (queue_.empty() || link_.settled > 0 || matcher_.incomplete()) return true;
  const commands::Command& command = *queue_.front().command;
  if (ReplyMatcher::splits(answered_, command)) link_.scanner.split_next_array();
  if (!asks_for_stream(command) || type == '-' || type == '>' || type == '*') return true;
  ensure(queue_.size() == 1 && link_.ahead == 0, "nothing is sent after SYNC until the node has accepted it");
  link_.output.append(requests_, parsed_);
  requests_.clear();
  queue_.clear();
  done_ = parsed_ = 0;
  link_.successor.reset();
  link_.awaits_stream = false;
  link_.raw = streams_ = true;
  return false;
}

// Starts forwarding a long, incomplete reply to the client, unless it is for the proxy or earlier replies are missing.
void ProxiedConnection::begin_passing() {
  if (routed_ || is_note(link_.partial)) return;
  if (is_push(link_.partial)) {
    to_client_.append(link_.partial);
    passing_shown_ = true;
  } else if (link_.settled == 0 && !queue_.empty()) {
    passing_shown_ = answer_front(link_.partial);
  } else {
    return;
  }
  link_.partial.clear();
  passing_ = true;
}

void ProxiedConnection::take(std::string_view reply) {
  if (reply.front() == '-' && reply.starts_with(kDismissed)) {
    over_ = true;
  } else if (is_note(reply)) {
    on_note(Note(reply));
  } else if (is_push(reply)) {
    push(reply);
  } else if (handshake_.pending()) {
    on_handshake_reply(reply);
  } else if (!link_.steps.empty()) {
    on_step_reply(reply);
  } else if (reply == kDeferred) {
    on_deferral();
  } else if (link_.settled > 0 || (!matcher_.incomplete() && refuses(queue_.front(), reply))) {
    session_.active() ? on_refusal(reply) : settle(queue_[link_.settled], reply);
  } else {
    static_cast<void>(answer_front(reply));
  }
}

// Whether the reply belongs to no request: a published message, an invalidation, or a line of MONITOR.
bool ProxiedConnection::is_push(std::string_view reply) const {
  if (handshake_.pending() || matcher_.incomplete()) return false;
  if (link_.steps.empty() && link_.settled == queue_.size()) return true;
  if (reply.front() == '+') return answered_.monitors() && reply.size() > 1 && reply[1] >= '0' && reply[1] <= '9';
  if (reply.front() == '>') return !kind_of(reply).ends_with("subscribe");
  return reply.front() == '*' && answered_.subscribed() && !answered_.resp3() && kind_of(reply).ends_with("message");
}

// Returns true if the request is a matter for the next leader, which knows from the session or id whether it has run.
// A script can return any error, even after writing, so its redirects count only if marked with kNodeSpeaks.
bool ProxiedConnection::refuses(const Request& request, std::string_view reply) const {
  if (reply.front() != '-' && reply.front() != kNodeSpeaks.front()) return false;
  if (is_misrouted(reply)) return !routed_;  // the next connection will be handed over to a router
  if (reply.front() != '-') return reply.starts_with(kNodeSpeaks) && is_redirect(reply.substr(kNodeSpeaks.size()));
  if (is_redirect(reply)) return handshake_.is_first_release() || !commands::is_script_call(*request.command);
  if (!is_in_doubt(reply)) return false;
  // A read that goes through the log can get INDOUBT too. A second one in a term is the command's own reply.
  const bool session_tells = session_.active() && (request.recorded || (!request.in_doubt && !request.queued));
  return session_tells ? oldest_.doubted_term != term() : resends_by_id(request);
}

// Takes the next part of the reply to the oldest request. Returns whether the client gets that part.
bool ProxiedConnection::answer_front(std::string_view reply) {
  ensure(!queue_.empty(), "a reply that is no push message has a request");
  const Request& request = queue_.front();
  std::string cancelled;
  if (request.discards && reply.front() != '-') {
    reply = cancelled = answered_.reply_to_cancelled_exec();
  } else if (request.discards) {
    over_ = true;  // the user may not run DISCARD, so the transaction is still open at the leader
  }
  const bool misrouted = is_misrouted(reply);
  if (misrouted || request.command->id == CommandId::kClientProxied) misrouted_ = misrouted;
  if (misrouted && !oldest_.retry_as.empty()) outputs_.push_back({Output::Kind::kRetryAs, oldest_.retry_as});
  const ReplyMatcher::Verdict verdict =
      matcher_.take(answered_, *request.command, std::string_view(requests_).substr(done_, request.size),
                    reply.substr(misrouted ? kNodeSpeaks.size() : 0));
  if (verdict.shown) to_client_.append(reply);
  // If CLIENT REPLY suppresses this reply, only a disconnect can tell the client that a write may be lost.
  if (!verdict.shown && (request.discards || is_in_doubt(reply))) over_ = true;
  if (verdict.failed) sent_is_stale_ = true;
  if (matcher_.incomplete()) return verdict.shown;
  end_output(Output::Kind::kReply);
  session_.answered(reply);
  if (request.command->id == CommandId::kQuit && !verdict.failed) over_ = true;
  if (is_unsupported_id(request)) over_ = true;
  if (asks_for_stream(*request.command)) link_.awaits_stream = false;
  done_ += request.size;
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
  parsed_ = done_;
  sent_ = answered_;
  sent_is_stale_ = false;
}

void ProxiedConnection::drop_answered() {
  if (done_ < requests_.size() - done_) return;  // erase in bulk, so that each byte is moved only a few times
  requests_.erase(0, done_);
  parsed_ -= done_;
  done_ = 0;
  if (requests_.empty() && requests_.capacity() > kWholeMax) requests_.shrink_to_fit();
}

void ProxiedConnection::check_invariants() const {
  if (over_) return;
  ensure(done_ <= parsed_ && parsed_ + link_.ahead <= requests_.size(), "a request is received, sent, then answered");
  ensure(queue_.empty() == (done_ == parsed_), "the queue has the requests that are sent and unanswered");
  ensure(link_.settled == 0 || link_.settled < queue_.size(),
         "the connection is left once all its requests have an outcome");
  ensure(queue_.empty() || (link_.open && link_.steps.empty()),
         "requests go only to a leader that has the connection's state");
  ensure(!matcher_.incomplete() || !queue_.empty(), "a request is kept until its reply is complete");
}

// ---- Arriving at a leader

void ProxiedConnection::connected(std::optional<LinkProof> proof) {
  ensure(!link_.open && !handshake_.pending() && queue_.empty(),
         "a connection is made only when the previous one is settled");
  wants_another_ = false;
  std::optional<Handshake::InterruptedWait> wait;
  if (oldest_.interrupted) wait = {.waited_ms = now_ms_ - oldest_.since_ms, .rank = oldest_.rank};
  link_.output = handshake_.begin(wait, std::move(proof));
}

void ProxiedConnection::on_handshake_reply(std::string_view reply) {
  switch (const Handshake::Outcome outcome = handshake_.on_reply(reply, answered_, oldest_.interrupted)) {
    case Handshake::Outcome::kAccepted:
      link_.open = true;
      searching_ = has_refused_ = defers_state_ = false;
      ids_.on_accepted(handshake_, now_ms_);
      return awaits_outcome() ? send_step({session_.outcome_request()}) : rebuild();
    case Handshake::Outcome::kSendNext:
      link_.output += handshake_.next_request();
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
  ConnectionState::Move move{
      .knows_watches = handshake_.knows_watches(), .repeats_watches = handshake_.sends_notes() && !lost_, .gap_ms = {}};
  move.reports_lost_watches = routed_ && handshake_.sends_notes() && authenticated();
  if (handshake_.sends_notes() && gap_began_ms_) move.gap_ms = now_ms_ - *gap_began_ms_;
  if (routed_ && authenticated()) move.after_login = ids_.announcement(answered_, unanswered());
  if (handshake_.sends_address()) send_step({.request = handshake_.address_request(), .kind = Step::Kind::kMayFail});
  for (Step& step : answered_.rebuild(move)) send_step(std::move(step));
  session_.connected(handshake_.has_sessions());  // `send_requests` begins it, as the last step
  if (link_.steps.empty()) finish_rebuild();
}

void ProxiedConnection::send_step(Step step) {
  link_.output += std::exchange(step.request, {});
  link_.steps.push_back(std::move(step));
}

void ProxiedConnection::on_step_reply(std::string_view reply) {
  if (is_redirect(reply) || reply.starts_with(kNodeSpeaks)) {
    if (is_misrouted(reply)) answered_.break_watch();  // a watched key has moved to another shard
    note_leader(reply);
    return leave_leader();
  }
  const Step::Kind kind = link_.steps.front().kind;
  if (--link_.steps.front().replies == 0) link_.steps.pop_front();
  if (awaits_outcome()) return on_outcome(reply);
  session_.on_step_reply(reply);
  // Close the client if its state cannot be restored: after a password change, it must not continue as another user.
  if (reply.front() == '-' && kind != Step::Kind::kMayFail) over_ = true;
  if (kind == Step::Kind::kWatchCheck && reply != ":0\r\n") answered_.break_watch();
  if (kind == Step::Kind::kWatchCheck && reply == ":2\r\n") answered_.note_leader_aborts();
  if (link_.steps.empty() && !over_) finish_rebuild();
}

// The function also runs after a session was renewed at the same leader.
void ProxiedConnection::finish_rebuild() {
  // Make a tracking client flush its cache: it has missed all invalidations since the previous connection ended.
  if (gap_began_ms_ || missed_invalidations_) push(answered_.cache_flush());
  gap_began_ms_.reset();
  if (link_.backlog == Link::Backlog::kBeingChecked && !session_.needs_begin()) link_.backlog = Link::Backlog::kNone;
  lost_ = false;
  rewind();
}

// Handles a push message from the leader to the proxy. Unknown kinds are ignored, so that later releases can add some.
void ProxiedConnection::on_note(const Note& note) {
  const bool about_oldest = link_.settled == 0 && !queue_.empty() && commands::may_block(*queue_.front().command);
  if (note.kind() == "transfer") {
    link_.transferring = true;
  } else if (note.kind() == "moved") {
    link_.successor = note.word(2);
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
    if (std::exchange(missed_invalidations_, false)) push(answered_.cache_flush());
  }
}

// ---- Several shards

// The router could otherwise answer a client that its own leader does not list yet, and that CLIENT KILL would miss.
bool ProxiedConnection::can_hand_over() const {
  if (awaits_router() && !(link_.open && link_.steps.empty())) return false;
  return queue_.empty() && abandoned_.empty() && link_.ahead == 0 && !link_.raw && !passing_ && !over_ && !half_closed_;
}

ProxiedConnection::Handover ProxiedConnection::hand_over() {
  ensure(can_hand_over(), "a client is handed over only between requests");
  Handover handover{requests_.substr(done_), std::exchange(to_client_, {}), answered_.take_reply_mode()};
  auto parser = resp::RequestParser::without_limits();
  if (!oldest_.retry_as.empty() && parser.parse(handover.requests) == resp::RequestParser::Outcome::kRequest) {
    handover.requests.replace(0, parser.consumed(), oldest_.retry_as);
  }
  sent_ = answered_;
  requests_.clear();
  done_ = parsed_ = 0;
  link_.parser = resp::RequestParser::without_limits();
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
  ensure(!link_.open, "an open connection changes its state by requests");
  answered_.copy_login(state);
  sent_ = answered_;
}

bool ProxiedConnection::defer_state_if_silent() {
  if (over_ || planted::is(planted::Bug::kSubscriberNeedsAllShards)) return false;
  if (link_.open && now_ms_ >= std::max(input_ms_, last_input_ms_) + kStateSilenceMax_ms && can_move()) lost();
  if (link_.open || over_ || (!defers_state_ && now_ms_ < input_ms_ + kStateWaitMax_ms)) return false;
  answered_.defer();
  auto parser = resp::RequestParser::without_limits();
  while (begins_with_request(parser, unanswered())) {
    answered_.apply(*commands::find_command(parser.arguments()), parser.arguments());
    done_ += parser.consumed();
  }
  parsed_ = done_;
  drop_answered();
  sent_ = answered_;
  defers_state_ = missed_invalidations_ = true;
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
