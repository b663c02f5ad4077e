#include "server/proxy/client/proxied_connection.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/commands/scripts.h"
#include "server/proxy/client/reply_kinds.h"
#include "server/proxy/client/request_kinds.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using protocol::is_in_doubt;
using protocol::is_misrouted;
using protocol::is_note;
using protocol::without_mark;

constexpr std::size_t kSendStep = std::size_t{512} << 10;

bool begins_with_many_short_requests(std::string_view input) {
  constexpr std::size_t kMany = 64;
  constexpr std::size_t kShortRequest = 256;
  input = input.substr(0, kMany * kShortRequest);
  auto parser = resp::RequestParser::without_limits();
  for (std::size_t i = 0; i < kMany; ++i) {
    if (!begins_with_request(parser, input)) return false;
    input.remove_prefix(parser.consumed());
  }
  return true;
}

// Scripts and transactions count, because only the leader knows whether they write.
bool may_need_barrier(const commands::Command& command) {
  if (command.id == CommandId::kExec || command.id == CommandId::kWatch) return true;
  return command.where == commands::Where::kLeader && !command.is(commands::kWrite);
}

}  // namespace

// ---- The client's side

void ProxiedConnection::from_client(std::string_view bytes) {
  client_.received(bytes.size(), now_ms_);
  if (stream_.is_raw()) {
    stream_.output.append(bytes);
    return;
  }
  if (requests_.unanswered().empty()) waiting_since_ms_ = now_ms_;
  requests_.append(bytes);
  send_requests();
}

void ProxiedConnection::end_session() {
  if (session_.end() && stream_.ahead == 0 && !stream_.is_raw())
    stream_.output += protocol::encode(protocol::EndSession{});
}

bool ProxiedConnection::sent_all() const {
  const bool none_is_left = (may_send() && !stream_.held_back && !stream_.throttled) ||
                            (sent_is_stale_ && !settling() && requests_.unsent().empty());
  return client_.half_closed() && none_is_left && stream_.output.empty() && !session_.active();
}

bool ProxiedConnection::full(std::size_t bytes_max, bool knows_leader) const {
  // After the first error, a client that disconnects resets the connection, which needs no reading to be seen.
  const std::size_t ahead_max = has_refused_ ? kLeaderlessMax : protocol::kLeaderlessReadAheadMax;
  if (!open() && (searching() || !knows_leader) && requests_.unanswered().size() > ahead_max) {
    if (begins_with_many_short_requests(requests_.unanswered())) return true;
  }
  const bool much = requests_.unanswered().size() > std::max(bytes_max, std::min(read_to_refuse_, kLongMessage));
  return stream_.output.size() > bytes_max ||
         (much && (!may_send() || !queue_.empty() || stream_.held_back || stream_.throttled));
}

void ProxiedConnection::set_limits(const Limits& limits) {
  const bool gets_turn = limits.forwards_long_request && !limits_.forwards_long_request;
  limits_ = limits;
  if (gets_turn) send_requests();
  // A buffer that doubles is copied each time, and leaves freed blocks of all sizes, which the allocator keeps.
  if (limits.has_reply_turn) grow_buffer(stream_.partial, expected_reply());
}

// Returns the size above which the client gets a reply as it arrives.
std::size_t ProxiedConnection::collected_max() const {
  const bool wants_whole = session_.active() || routed_ || position_.expects_message();
  return std::max(kWholeMax, wants_whole ? limits_.whole_reply_max : 0);
}

// Returns the least size to which the buffer of the incomplete reply will grow.
std::size_t ProxiedConnection::expected_reply() const {
  const std::size_t size = stream_.partial.size();
  if (!collects_long_reply()) return size;
  return std::max(size, std::min<std::size_t>(size + stream_.scanner.needed(), collected_max()));
}

// Returns the least size of the incomplete request if that is long, and nothing else keeps it from being sent or
// refused.
std::size_t ProxiedConnection::size_of_long_request() const {
  if (requests_.size() == 0 || routed_ || !queue_.empty() || stream_.held_back) return 0;
  if (!may_send()) return read_to_refuse_ > std::max(requests_.unsent().size(), kLongMessage) ? read_to_refuse_ : 0;
  const std::size_t size = std::max(requests_.unsent().size(), stream_.parsed + stream_.parser.needed());
  return size > kLongMessage ? size : 0;
}

void ProxiedConnection::trim_and_count(std::size_t kept, MemoryUse& use) {
  const std::size_t long_request = size_of_long_request();
  // `sent_` and `answered_` each keep the requests of a transaction.
  const std::size_t copies = sent_.in_transaction() ? 2 : 0;
  use.expected_request += (1 + copies) * long_request;
  if (long_request != 0) use.missing += long_request - requests_.unsent().size();
  use.to_copy += copies * std::min(requests_.size(), ConnectionState::kTransactionMax);
  (long_request != 0 ? use.partial_request : use.requests) += requests_.size();
  use.requests += stream_.output.size();
  use.partial_replies += stream_.partial.size();
  use.expected_replies += expected_reply();
  use.replies += client_.output().size();
  use.state += sent_.memory() + answered_.memory();
  use.to_copy += sent_.memory() + answered_.memory() + (routed_ && !passes_parts_ ? stream_.partial.size() : 0);
  use.idle += requests_.trim(kept) + trim_buffer(stream_.output, kept) + trim_buffer(client_.output(), kept);
}

void ProxiedConnection::set_client_unread(bool unread) {
  if (session_.paused() == unread) return;
  session_.set_paused(unread);
  if (answered_.subscribed()) {
    gap_.set_unread(unread);
    if (!unread) session_.renew();
  }
  if (!unread) send_requests();
}

// No request of the client is sent before the leader has accepted its user and its database.
bool ProxiedConnection::may_send() const {
  if (session_.needs_begin() && stream_.ahead == 0) return false;
  return open() && !client_.closing() && !client_.stopped() && stream_.steps.empty() && !settling() &&
         !sent_is_stale_ && stream_.mode != Stream::Mode::kAwaitsReplication && !awaits_router();
}

void ProxiedConnection::send_requests() {
  if (stream_.successor && queue_.empty() && stream_.scanner.ended() && !client_.closing()) {
    leader_ = *stream_.successor;
    return leave_leader();
  }
  if (stream_.is_raw()) return;
  if (client_.half_closed() && !must_stay_writable()) end_session();
  const bool begins = session_.needs_begin() && queue_.empty() && stream_.ahead == 0;
  if (begins) send_step({.request = session_.begin_request(misrouted_), .kind = Step::Kind::kMayFail});
  if (!may_send()) return;
  // The session's preface goes before the first request of which the leader has nothing yet.
  std::size_t preface_at = std::string::npos;
  // A deferred request is followed by RETRY, which the leader could not parse after an incomplete or malformed request.
  const auto sends_only_whole = [this] { return session_.active() && !queue_.empty(); };
  bool whole = true;
  while (whole && may_send()) {
    if (stream_.ahead == 0) preface_at = std::min(preface_at, stream_.output.size());
    const std::string_view left = next_to_parse();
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
    stream_.parsed = whole ? 0 : stream_.parsed - taken.size();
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

// The parser continues where it has stopped, so it must not get less than before.
std::string_view ProxiedConnection::next_to_parse() {
  const std::string_view unsent = requests_.unsent();
  const std::size_t room = kSendStep - std::min(kSendStep, stream_.output.size());
  const std::size_t size_max = limits_.sends_in_steps ? std::max(stream_.parsed, stream_.ahead + room) : SIZE_MAX;
  stream_.parsed = std::min(unsent.size(), size_max);
  stream_.throttled = stream_.parsed < unsent.size();
  return unsent.substr(0, stream_.parsed);
}

// Forwards the beginning of an incomplete request, so that the leader's limits on request size apply. Holds back only a
// short request that the proxy may have to replace with a substitute.
void ProxiedConnection::send_unfinished() {
  const std::string_view begun = requests_.unsent().substr(0, stream_.is_raw() ? SIZE_MAX : stream_.parsed);
  const bool begins_long = stream_.ahead <= kLongMessage && begun.size() + stream_.parser.needed() > kLongMessage;
  if (begins_long && !limits_.forwards_long_request && !routed_ && authenticated() && !stream_.is_raw()) return;
  const bool may_be_exec = sent_.watch_broken() && begun.size() <= kWholeMax;
  if (!stream_.is_raw() && (may_be_exec || may_need_substitute(begun, stream_.parser.needed()))) return;
  if (stream_.ahead == 0 && !begun.empty()) stream_.output += session_.take_preface(/*confirms_all=*/true);
  stream_.output.append(begun.substr(stream_.ahead));
  stream_.ahead = begun.size();
}

// Returns false if the request has to wait for the replies of earlier ones.
bool ProxiedConnection::send(Arguments arguments, std::string_view raw) {
  const commands::Command& command = command_of(arguments);
  const WriteSession::Kind kind = session_.kind_of(command, arguments, sent_, routed_);
  if (!session_.admit(command, kind, queue_.size(), stream_.ahead > 0)) return false;
  const bool recorded = kind == WriteSession::Kind::kLogged || kind == WriteSession::Kind::kUndecided;
  Request request = describe(command, arguments, raw.size(), recorded);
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
    client_.close(CloseReason::kProtocolError);
    return true;
  }
  stream_.output.append(substitute.empty() ? raw.substr(stream_.ahead) : substitute);
  if (asks_for_stream(*request.command)) stream_.mode = Stream::Mode::kAwaitsReplication;
  may_await_read_ = may_await_read() || may_need_barrier(command);
  queue_.push_back(std::move(request));
  return true;
}

// Classifies the next request, on the assumption that all earlier ones succeed.
ProxiedConnection::Request ProxiedConnection::describe(const commands::Command& command, Arguments arguments,
                                                       std::size_t size, bool recorded) {
  Request request{.command = &command, .size = size, .recorded = recorded};
  request.queued = sent_.queues(command);
  request.discards = command.id == CommandId::kExec && sent_.discards_exec();
  request.has_local_reply = command.id == CommandId::kExec && sent_.transaction_has_local_reply();
  request.in_doubt = command.id == CommandId::kExec ? sent_.exec_writes() : !request.queued && !is_repeatable(command);
  if (!recorded) IdResends::describe(request, sent_);
  if (sent_.concerns(command)) {
    request.has_parts =
        ReplyMatcher::splits(sent_, command) ? !request.discards : !request.queued && command.changes_subscriptions();
    if (command.has(commands::kSubscribes)) subscribed_ms_ = now_ms_;
    sent_.apply(command, arguments);
  }
  return request;
}

// ---- The leader's side

bool ProxiedConnection::from_leader(std::string_view bytes) {
  last_input_ms_ = now_ms_;
  gap_.received(bytes.size());
  bool only_messages = stream_.scanner.ended();
  while (!bytes.empty() && !wants_another() && !client_.closing()) {
    if (replicates() || (stream_.scanner.ended() && !begin_reply(bytes.front()))) {
      client_.output().append(bytes);
      return false;
    }
    only_messages = only_messages && (position_.expects_message() || bytes.front() == protocol::kPositionType);
    const std::string_view part = bytes.substr(0, stream_.scanner.scan(bytes));
    bytes.remove_prefix(part.size());
    if (stream_.long_reply != Stream::LongReply::kNone) {
      pass_part(part);
    } else if (stream_.scanner.ended() && stream_.partial.empty()) {
      take(part);
    } else {
      append_to(stream_.partial, part);
      if (stream_.scanner.ended()) {
        collected_ = std::exchange(stream_.partial, {});
        take(collected_);
        std::string().swap(collected_);
      } else if (stream_.partial.size() > collected_max()) {
        begin_passing();
      }
    }
  }
  if (only_messages && bytes.empty() && stream_.scanner.ended()) return true;
  if (sent_is_stale_ && queue_.empty()) rewind();
  send_requests();
  check_invariants();
  return false;
}

// Prepares for a reply that begins with `type`. Returns false if a replication stream begins there instead.
bool ProxiedConnection::begin_reply(char type) {
  if (queue_.empty() || stream_.settled > 0 || matcher_.incomplete() || type == protocol::kPositionType) return true;
  const commands::Command& command = *queue_.front().command;
  if (ReplyMatcher::splits(answered_, command)) stream_.scanner.split_next_array();
  if (!asks_for_stream(command) || std::string_view("-|>*").contains(type)) return true;
  ensure(queue_.size() == 1 && stream_.ahead == 0, "nothing is sent after SYNC until the node has accepted it");
  stream_.output.append(requests_.unsent());
  requests_ = {};
  queue_.clear();
  stream_.successor.reset();
  stream_.mode = Stream::Mode::kReplicating;
  return false;
}

// A reply cannot be passed on if it is for the proxy, or if earlier replies are missing.
bool ProxiedConnection::can_pass_reply() const {
  if (stream_.partial.empty() || is_note(stream_.partial)) return false;
  if (is_push(stream_.partial)) return !routed_;
  if (stream_.settled != 0 || queue_.empty()) return false;
  return !routed_ || (passes_parts_ && outputs_.empty() && !queue_.front().has_parts);
}

void ProxiedConnection::begin_passing() {
  if (!can_pass_reply()) return;
  stream_.long_reply = Stream::LongReply::kShown;
  collected_ = std::exchange(stream_.partial, {});
  if (is_push(collected_)) {
    position_.on_push();
    show(collected_);
  } else if (!answer_front(collected_)) {
    stream_.long_reply = Stream::LongReply::kSuppressed;
  }
  std::string().swap(collected_);
}

void ProxiedConnection::pass_part(std::string_view part) {
  const bool is_last = stream_.scanner.ended();
  if (routed_) {
    outputs_.push_back({Output::Kind::kPart, std::string(part.substr(0, part.size() - (is_last ? 1 : 0)))});
    if (is_last) outputs_.push_back({Output::Kind::kReply, std::string(1, part.back())});
  } else if (stream_.long_reply == Stream::LongReply::kShown) {
    append_to(client_.output(), part);
  }
  if (is_last) stream_.long_reply = Stream::LongReply::kNone;
}

void ProxiedConnection::take(std::string_view reply) {
  if (position_.expects_message()) return push(reply);
  if (reply.front() == protocol::kPositionType) return position_.on_line(reply);
  if (stream_.paused && !is_note(reply) && !is_push(reply)) stream_.paused = false;
  if (protocol::has_mark(reply) && protocol::refusal_in(reply) == protocol::Refusal::kClosed) {
    client_.close(CloseReason::kClosedByNode);
  } else if (is_note(reply)) {
    on_note(protocol::Note(reply));
  } else if (is_push(reply)) {
    push(reply);
  } else if (handshake_.pending()) {
    on_handshake_reply(without_mark(reply));
  } else if (!stream_.steps.empty()) {
    on_step_reply(reply);
  } else if (protocol::is_deferred(reply)) {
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
  if (reply.front() == '>') return !protocol::first_element(reply).ends_with("subscribe");
  return reply.front() == '*' && answered_.subscribed() && !answered_.resp3() &&
         protocol::first_element(reply).ends_with("message");
}

// Returns true if the request is a matter for the next leader, which knows from the session or id whether it has run.
bool ProxiedConnection::refuses(const Request& request, std::string_view reply) const {
  if (!protocol::has_mark(reply)) return false;  // a script can return any error, even after writing
  if (is_misrouted(reply)) return !routed_;      // the next connection will be handed over to a router
  if (is_redirect(reply)) return true;
  if (!is_in_doubt(reply)) return false;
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
    client_.close(CloseReason::kStateLost);  // the user may not run DISCARD, so the transaction stays open
  }
  if (misrouted || request.command->id == CommandId::kClientProxied) misrouted_ = misrouted;
  if (misrouted && !oldest_.retry_as.empty()) outputs_.push_back({Output::Kind::kRetryAs, oldest_.retry_as});
  const ReplyMatcher::Verdict verdict =
      matcher_.take(answered_, *request.command, requests_.unanswered().substr(0, request.size), without_mark(reply));
  if (is_in_doubt(reply)) ++doubts_;
  if (!matcher_.incomplete()) session_.answered(*request.command, reply);
  // If CLIENT REPLY suppresses this reply, only a disconnect can tell the client that a write may be lost.
  if (!verdict.shown && (request.discards || is_in_doubt(reply))) client_.close(CloseReason::kHiddenError);
  if (verdict.failed) sent_is_stale_ = true;
  if (verdict.shown) show(reply);
  if (matcher_.incomplete()) return verdict.shown;
  end_output(stream_.long_reply == Stream::LongReply::kNone ? Output::Kind::kReply : Output::Kind::kPart);
  client_.answered(request.size, commands::may_block(*request.command) && !request.queued);
  if (request.command->id == CommandId::kQuit && !verdict.failed) client_.close(CloseReason::kClientLeft);
  if (asks_for_stream(*request.command)) stream_.cancel_replication();
  requests_.mark_answered(request.size);
  queue_.pop_front();
  oldest_.since_ms = answered_ms_ = now_ms_;
  oldest_.interrupted = oldest_.blocked = false;
  oldest_.rank = oldest_.doubted_term = 0;
  oldest_.retry_as.clear();
  return verdict.shown;
}

void ProxiedConnection::push(std::string_view message) {
  position_.on_push();
  session_.pushed(message);
  show(message);
  if (!message.empty()) end_output(Output::Kind::kPush);
}

// Adds to the client's output. A collected reply is moved there, so the caller must not use its bytes afterwards.
void ProxiedConnection::show(std::string_view reply) {
  const bool is_collected = reply.data() == collected_.data() && reply.size() == collected_.size();
  if (is_collected) return move_to_end(client_.output(), std::exchange(collected_, {}));
  append_to(client_.output(), reply);
}

// Continues with the oldest unanswered request, in the state that the answered ones have left.
void ProxiedConnection::rewind() {
  requests_.rewind();
  sent_ = answered_;
  sent_is_stale_ = false;
}

void ProxiedConnection::check_invariants() const {
  if (client_.closing()) return;
  ensure(stream_.ahead <= requests_.unsent().size(), "the leader has only what the client has sent");
  ensure(queue_.empty() != requests_.any_in_flight(), "the queue has the requests that are sent and unanswered");
  ensure(stream_.settled == 0 || stream_.settled < queue_.size(),
         "the connection is left once all its requests have an outcome");
  ensure(queue_.empty() || (open() && stream_.steps.empty()),
         "requests go only to a leader that has the connection's state");
  ensure(!matcher_.incomplete() || !queue_.empty(), "a request is kept until its reply is complete");
}

// Handles a push message from the leader to the proxy. Unknown kinds are ignored, so that later releases can add some.
void ProxiedConnection::on_note(const protocol::Note& note) {
  using namespace protocol::note;
  const bool about_oldest = stream_.settled == 0 && !queue_.empty() && commands::may_block(*queue_.front().command);
  if (note.as<Transfer>()) {
    stream_.transferring = true;
  } else if (const auto moved = note.as<Moved>()) {
    stream_.successor = moved->leader;
  } else if (note.as<Paused>()) {
    stream_.paused = true;
  } else if (note.as<Renew>()) {
    session_.renew();
  } else if (const auto login = note.as<Login>()) {
    answered_.keep_login_ticket(login->user, login->ticket);
  } else if (note.as<Missed>()) {
    client_.close(CloseReason::kMissedMessage);
  } else if (note.as<Forwarding>() || note.as<Forwarded>()) {
    session_.set_awaits_forwarding(note.as<Forwarding>().has_value());
  } else if (note.as<Blocked>() && about_oldest) {
    oldest_.blocked = true;
  } else if (const auto rank = note.as<Rank>(); rank && about_oldest) {
    oldest_.rank = rank->rank;
  } else if (const auto retry = note.as<RetryAs>(); retry && about_oldest) {
    oldest_.retry_as = retry->request;
    oldest_.blocked = true;
  } else if (const auto watches = note.as<Watches>()) {
    answered_.describe_watches(watches->description);
  } else if (const auto verified = note.as<Verified>()) {
    answered_.watches_verified(verified->index);
  } else if (note.as<Invalidations>()) {
    answered_.receive_invalidations();
    if (std::exchange(deferred_state_, DeferredState::kNone) != DeferredState::kNone) push(answered_.cache_flush());
  }
}

}  // namespace redraft::proxy
