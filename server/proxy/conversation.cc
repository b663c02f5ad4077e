#include "server/proxy/conversation.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/commands/scripts.h"
#include "server/proxy/node_protocol.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;

constexpr std::size_t kUnreadMax = std::size_t{1} << 20;

bool asks_for_stream(const commands::Command& command) {
  return command.is(commands::kAdmin) && (command.name == "sync" || command.name == "psync");
}

// Whether the command can run twice unnoticed: it reads, or it is about the connection.
bool is_repeatable(const commands::Command& command) {
  if (command.is(commands::kReadonly) || command.id == CommandId::kClientOnce) return true;
  if (command.where != commands::Where::kLocal || command.is(commands::kWrite)) return command.id == CommandId::kWatch;
  if (!command.is(commands::kAdmin) || (command.categories & commands::kConnection) != 0) return true;
  return asks_for_stream(command) || command.name == "replconf" || command.id == CommandId::kMonitor;
}

bool is_quick_read(const commands::Command& command) {
  return command.is(commands::kReadonly) && command.is(commands::kFast) && command.where == commands::Where::kLeader;
}

// Whether an incomplete request may turn out to be one for which a substitute is sent, such as CLIENT REPLY OFF.
bool may_need_substitute(std::string_view begun, std::size_t missing) {
  constexpr std::string_view kThreeWords = "*3\r\n";
  constexpr std::size_t kSizeMax = 128;
  if (!begun.starts_with('*')) return true;  // an inline request, which the parser limits
  return begun.size() + missing <= kSizeMax && (begun.starts_with(kThreeWords) || kThreeWords.starts_with(begun));
}

}  // namespace

// ---- The client's side

void Conversation::from_client(std::string_view bytes) {
  if (to_client_.size() < kWholeMax) bytes_in_when_read_ = bytes_in_;
  bytes_in_ += bytes.size();
  input_ms_ = now_ms_;
  if (raw_) {
    to_leader_.append(bytes);
    return;
  }
  requests_.append(bytes);
  send_requests();
}

bool Conversation::sent_all() const {
  const bool none_is_left = may_send() || (sent_is_stale_ && !settling() && parsed_ == requests_.size());
  return hung_up_ && none_is_left && to_leader_.empty();
}

bool Conversation::full(std::size_t bytes_max) const {
  const bool much = requests_.size() - done_ > bytes_max;
  return to_leader_.size() > bytes_max || (much && (!may_send() || !queue_.empty()));
}

bool Conversation::unread() const {
  return to_client_.size() > std::max<std::uint64_t>(kUnreadMax, bytes_in_ - bytes_in_when_read_);
}

// No request of the client is sent before the leader has accepted its user and its database.
bool Conversation::may_send() const {
  if (!queue_.empty() && is_unknown_id(queue_.back())) return false;
  return open_ && !over_ && steps_.empty() && !settling() && !sent_is_stale_ && !awaits_stream_ && borrower_ == nullptr;
}

// A leader of 76a1af7 rejects CLIENT ONCE and would run the next command without its id. So nothing more is sent, and
// the connection is closed after the error.
bool Conversation::is_unknown_id(const Request& request) const {
  return knows_no_ids_ && request.command->id == CommandId::kClientOnce && !request.queued;
}

void Conversation::send_requests() {
  if (successor_ && queue_.empty() && scanner_.ended() && !over_) {
    leader_ = *successor_;
    return start_over();
  }
  if (raw_ || !may_send()) return;
  bool whole = true;
  while (whole && may_send()) {
    const std::string_view left = std::string_view(requests_).substr(parsed_);
    const resp::RequestParser::Outcome outcome = parser_.parse(left);
    raw_ = outcome == resp::RequestParser::Outcome::kError;  // the leader will report it and close the connection
    if (raw_) break;
    const std::string_view taken = left.substr(0, parser_.consumed());
    whole = outcome == resp::RequestParser::Outcome::kRequest;
    if (whole) {
      send(parser_.arguments(), taken);
    } else {  // empty lines
      if (ahead_ < taken.size()) to_leader_.append(taken.substr(ahead_));
      (queue_.empty() ? done_ : queue_.back().size) += taken.size();
    }
    parsed_ += taken.size();
    ahead_ -= std::min(ahead_, taken.size());
  }
  if (may_send()) send_unfinished();
  drop_answered();
}

// An incomplete request is passed on, so that the leader's limits on requests apply to it. Only a short one that may
// have to be replaced is held back.
void Conversation::send_unfinished() {
  const std::string_view begun = std::string_view(requests_).substr(parsed_);
  const bool may_be_exec = sent_.watch_broken() && begun.size() <= kWholeMax;
  if (!raw_ && (may_be_exec || may_need_substitute(begun, parser_.needed()))) return;
  to_leader_.append(begun.substr(ahead_));
  ahead_ = begun.size();
}

void Conversation::send(Arguments arguments, std::string_view raw) {
  Request request = describe(arguments, raw.size());
  if (queue_.empty() && !oldest_.interrupted) oldest_.since_ms = now_ms_;
  std::string substitute;
  if (request.discards) {
    substitute = "*1\r\n$7\r\nDISCARD\r\n";
  } else if (queue_.empty() && !oldest_.retry_as.empty()) {
    substitute = oldest_.retry_as;
  } else if (request.command->where == commands::Where::kLocal) {
    substitute = ConnectionState::substitute(*request.command, arguments);
  }
  if (!substitute.empty() && ahead_ > 0) {  // the leader already has a part of the original
    over_ = true;
    return;
  }
  to_leader_.append(substitute.empty() ? raw.substr(ahead_) : substitute);
  awaits_stream_ = asks_for_stream(*request.command);
  queue_.push_back(std::move(request));
}

// Classifies the next request, on the assumption that all earlier ones succeed.
Conversation::Request Conversation::describe(Arguments arguments, std::size_t size) {
  const commands::Command* command = commands::find_command(arguments);
  if (command == nullptr || !commands::arity_fits(*command, arguments.size())) command = &kUnknownCommand;
  Request request{.command = command, .size = size};
  request.queued = sent_.queues(*command);
  if (command->id == CommandId::kExec) {
    request.discards = sent_.in_transaction() && sent_.watch_broken();
    request.in_doubt = sent_.transaction_writes() && !request.discards;
  } else {
    request.in_doubt = !request.queued && !is_repeatable(*command);
  }
  request.has_id = request.in_doubt && sent_.has_id() && !knows_no_ids_;
  if (sent_.concerns(*command)) {
    request.has_parts = ReplyMatcher::splits(sent_, *command) ? !request.discards
                                                              : !request.queued && command->name.ends_with("subscribe");
    sent_.apply(*command, arguments);
  } else {
    request.quick_read = is_quick_read(*command);
  }
  return request;
}

// ---- The leader's side

void Conversation::from_leader(std::string_view bytes) {
  heard_ms_ = now_ms_;
  while (!bytes.empty() && !wants_another_ && !over_) {
    if (streams_ || (scanner_.ended() && !begin_reply(bytes.front()))) {
      to_client_.append(bytes);
      return;
    }
    const std::string_view part = bytes.substr(0, scanner_.scan(bytes));
    bytes.remove_prefix(part.size());
    if (passing_) {
      if (passing_shown_) to_client_.append(part);
      passing_ = !scanner_.ended();
    } else if (scanner_.ended() && partial_.empty()) {
      take(part);
    } else {
      partial_.append(part);
      if (scanner_.ended()) {
        take(std::exchange(partial_, {}));
      } else if (partial_.size() > kWholeMax) {
        begin_passing();
      }
    }
  }
  if (sent_is_stale_ && queue_.empty()) {
    sent_ = answered_;
    sent_is_stale_ = false;
  }
  send_requests();
  check_invariants();
}

// Prepares for a reply that begins with `type`. Returns false if a replication stream begins there instead.
bool Conversation::begin_reply(char type) {
  if (queue_.empty() || settled_ > 0 || borrower_ != nullptr || matcher_.incomplete()) return true;
  const commands::Command& command = *queue_.front().command;
  if (ReplyMatcher::splits(answered_, command)) scanner_.split_next_array();
  if (!asks_for_stream(command) || type == '-' || type == '>' || type == '*') return true;
  ensure(queue_.size() == 1 && ahead_ == 0, "nothing is sent after SYNC until the node has accepted it");
  to_leader_.append(requests_, parsed_);
  requests_.clear();
  queue_.clear();
  done_ = parsed_ = 0;
  successor_.reset();
  awaits_stream_ = false;
  raw_ = streams_ = true;
  return false;
}

// Passes a long reply on while it arrives, unless it is for the proxy or earlier replies are missing.
void Conversation::begin_passing() {
  if (is_note(partial_)) return;
  if (is_push(partial_)) {
    to_client_.append(partial_);
    passing_shown_ = true;
  } else if (settled_ == 0 && !queue_.empty()) {
    passing_shown_ = answer_front(partial_);
  } else {
    return;
  }
  partial_.clear();
  passing_ = true;
}

void Conversation::take(std::string_view reply) {
  if (reply.starts_with(kDismissed)) {
    over_ = true;
  } else if (is_note(reply)) {
    take_note(reply);
  } else if (is_push(reply)) {
    to_client_.append(reply);
  } else if (greeting_) {
    take_greeting(reply);
  } else if (!steps_.empty()) {
    take_step(reply);
  } else if (settled_ > 0 || (!matcher_.incomplete() && refuses(queue_.front(), reply))) {
    settle(queue_[settled_], reply);
  } else {
    static_cast<void>(answer_front(reply));
  }
}

// Whether the reply belongs to no request: a published message, an invalidation, or a line of MONITOR.
bool Conversation::is_push(std::string_view reply) const {
  if (greeting_ || matcher_.incomplete()) return false;
  if ((steps_.empty() && settled_ == queue_.size()) || borrower_ != nullptr) return true;
  if (reply.front() == '+') return answered_.monitors() && reply.size() > 1 && reply[1] >= '0' && reply[1] <= '9';
  if (reply.front() == '>') return !kind_of(reply).ends_with("subscribe");
  return reply.front() == '*' && answered_.subscribed() && !answered_.resp3() && kind_of(reply).ends_with("message");
}

// Whether the request is for the next leader. That leader knows whether a command with an id has run. A script can
// return any error, even after it has written, so its redirects are marked.
bool Conversation::refuses(const Request& request, std::string_view reply) const {
  if (reply.front() != '-') return reply.starts_with(kNodeSpeaks) && is_redirect(reply.substr(kNodeSpeaks.size()));
  if (!is_redirect(reply)) return request.has_id && reply.starts_with("-INDOUBT ");
  return knows_no_ids_ || !commands::is_script_call(*request.command);
}

// Takes the next part of the reply to the oldest request. Returns whether the client gets that part.
bool Conversation::answer_front(std::string_view reply) {
  ensure(!queue_.empty(), "a reply that is no push message has a request");
  const Request& request = queue_.front();
  if (request.discards && reply.front() != '-') {
    reply = answered_.transaction_aborted() ? "-EXECABORT Transaction discarded because of previous errors.\r\n"
            : answered_.resp3()             ? "_\r\n"
                                            : "*-1\r\n";
  } else if (request.discards && request.fate != Fate::kRefused) {
    over_ = true;  // the user may not DISCARD, and the transaction is still open at the leader
  }
  const bool changes_state = answered_.concerns(*request.command);
  const ReplyMatcher::Verdict verdict =
      matcher_.take(answered_, *request.command, std::string_view(requests_).substr(done_, request.size), reply);
  if (verdict.shown) to_client_.append(reply);
  // Under CLIENT REPLY OFF only the end of the connection can tell the client that a write may be lost.
  if (!verdict.shown && (request.discards || reply.starts_with("-INDOUBT "))) over_ = true;
  if (verdict.failed) sent_is_stale_ = true;
  if (changes_state) {
    proven_ = false;
    opening_.request.clear();
  }
  if (matcher_.incomplete()) return verdict.shown;
  note_own_answer(request, reply);
  if (request.command->id == CommandId::kQuit && !verdict.failed) over_ = true;
  if (is_unknown_id(request)) over_ = true;
  if (asks_for_stream(*request.command)) awaits_stream_ = false;
  done_ += request.size;
  queue_.pop_front();
  oldest_.since_ms = now_ms_;
  oldest_.interrupted = false;
  oldest_.rank = 0;
  oldest_.retry_as.clear();
  return verdict.shown;
}

void Conversation::drop_answered() {
  if (done_ < requests_.size() - done_) return;  // so that each byte is moved a few times at most
  requests_.erase(0, done_);
  parsed_ -= done_;
  done_ = 0;
  if (requests_.empty() && requests_.capacity() > kWholeMax) requests_.shrink_to_fit();
}

void Conversation::check_invariants() const {
  if (over_) return;
  ensure(done_ <= parsed_ && parsed_ + ahead_ <= requests_.size(), "a request is received, sent, then answered");
  ensure(queue_.empty() == (done_ == parsed_), "the queue has the requests that are sent and unanswered");
  ensure(settled_ == 0 || settled_ < queue_.size(), "the connection is left once all its requests have a fate");
  ensure(queue_.empty() || (open_ && steps_.empty()), "requests go only to a leader that has the connection's state");
  ensure(!matcher_.incomplete() || !queue_.empty(), "a request is kept until its reply is complete");
}

}  // namespace redraft::proxy
