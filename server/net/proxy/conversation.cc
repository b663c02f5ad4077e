#include "server/net/proxy/conversation.h"

#include <algorithm>
#include <utility>

#include "resp/request.h"
#include "server/commands/scripts.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using Arguments = std::span<const std::string_view>;

constexpr std::size_t kUnreadMax = std::size_t{1} << 20;
constexpr std::string_view kDismissed = "-CLOSED by the server";  // server/replica/session.h, as the next
constexpr std::string_view kNodeSpeaks = "|0\r\n";

// It may be a write by another name (rename-command), or of a newer release.
constexpr commands::Command kUnknown{.name = "unknown", .flags = commands::kWrite};

bool is_redirect(std::string_view reply) {
  return reply.starts_with("-MOVED ") || reply.starts_with("-CLUSTERDOWN ");
}

// Whether it may run twice without anybody seeing that: it reads, or is about the connection.
bool is_repeatable(const commands::Command& command) {
  if (command.is(commands::kReadonly) || command.id == CommandId::kClientOnce) return true;
  if (command.where != commands::Where::kLocal || command.is(commands::kWrite)) return command.name == "watch";
  return !command.is(commands::kAdmin) || (command.categories & commands::kConnection) != 0;
}

bool is_quick_read(const commands::Command& command) {
  return command.is(commands::kReadonly) && command.is(commands::kFast) && command.where == commands::Where::kLeader;
}

// The first element of an array or push of texts, such as "message".
std::string_view kind_of(std::string_view reply) {
  const std::size_t length = reply.find('\n');
  const std::size_t text = length == std::string_view::npos ? length : reply.find('\n', length + 1);
  if (text == std::string_view::npos) return {};
  return reply.substr(text + 1, reply.find('\r', text + 1) - text - 1);
}

}  // namespace

// ---- The client's side

void Conversation::from_client(std::string_view bytes) {
  if (to_client_.size() < kWholeMax) bytes_in_when_read_ = bytes_in_;
  bytes_in_ += bytes.size();
  if (raw_) {
    to_leader_.append(bytes);
    return;
  }
  requests_.append(bytes);
  send_requests();
}

bool Conversation::full(std::size_t bytes_max) const {
  const bool much = requests_.size() - done_ > bytes_max;
  return to_leader_.size() > bytes_max || (much && (!open_ || !queue_.empty()));
}

bool Conversation::unread() const {
  return to_client_.size() > std::max<std::uint64_t>(kUnreadMax, bytes_in_ - bytes_in_when_read_);
}

// Nothing of the client's leaves before the leader has accepted its user and its database.
bool Conversation::may_send() const {
  const bool rebuilding = !queue_.empty() && queue_.front().command == nullptr;
  return open_ && !over_ && settled_ == 0 && !mistaken_ && !rebuilding && borrower_ == nullptr;
}

void Conversation::send_requests() {
  if (raw_ || !may_send()) return;
  while (!raw_) {
    const std::string_view left = std::string_view(requests_).substr(parsed_);
    const resp::RequestParser::Outcome outcome = parser_.parse(left);
    const std::string_view taken = left.substr(0, parser_.consumed());
    if (outcome == resp::RequestParser::Outcome::kError) {  // the leader says so, and hangs up
      raw_ = true;
      break;
    }
    const bool whole = outcome == resp::RequestParser::Outcome::kRequest;
    if (!whole && ahead_ < taken.size()) to_leader_.append(taken.substr(ahead_));
    if (!whole || !send(parser_.arguments(), taken)) {  // line ends, or what is answered by no reply
      (queue_.empty() ? done_ : queue_.back().size) += taken.size();
    }
    parsed_ += taken.size();
    ahead_ -= std::min(ahead_, taken.size());
    drop_silent();
    if (!whole) break;
  }
  send_unfinished();
  drop_answered();
}

// The leader's bounds on long requests reach the client this way. Only what may be an EXEC that is to be replaced
// waits.
void Conversation::send_unfinished() {
  const std::size_t size = requests_.size() - parsed_;
  if (!raw_ && sent_.watch_broken() && size <= kWholeMax) return;
  to_leader_.append(requests_, parsed_ + ahead_);
  ahead_ = size;
}

// False for a replica that asks for the data: what it gets from here on are no replies.
bool Conversation::send(Arguments arguments, std::string_view raw) {
  Request request = describe(arguments, raw.size());
  to_leader_.append(request.part == Part::kBroken ? "*1\r\n$7\r\nDISCARD\r\n" : raw.substr(ahead_));
  raw_ = streams_ = request.command->name == "sync" || request.command->name == "psync";
  if (!streams_) queue_.push_back(std::move(request));
  return !streams_;
}

// What it is behind all that was sent, to which it belongs from now on.
Conversation::Request Conversation::describe(Arguments arguments, std::size_t size) {
  const commands::Command* command = commands::find_command(arguments);
  if (command == nullptr || !commands::arity_fits(*command, arguments.size())) command = &kUnknown;
  sent_unknown_ = sent_unknown_ || command == &kUnknown;
  Request request{.command = command, .size = size};
  const bool runs_all = command->id == CommandId::kExec;
  const bool broken = runs_all && sent_.in_transaction() && sent_.watch_broken();
  request.queued = sent_.queues(*command);
  request.in_doubt = runs_all ? sent_.transaction_changes() && !broken : !request.queued && !is_repeatable(*command);
  request.has_id = request.in_doubt && sent_.has_id() && !old_;
  if (broken) request.part = Part::kBroken;
  if (sent_.concerns(*command)) {
    request.stateful = true;
    request.replies = sent_.replies_to(*command, arguments);
    sent_.apply(*command, arguments);
  } else {
    request.quick_read = is_quick_read(*command);
  }
  return request;
}

void Conversation::send_own(Part part, const std::string& request, std::size_t replies) {
  to_leader_.append(request);
  queue_.push_back({.replies = replies, .part = part, .in_doubt = false});
}

// ---- The leader's side

void Conversation::connected() {
  wants_another_ = false;
  send_own(Part::kGreeting, greeting(), 1);
}

std::string Conversation::greeting() const {
  return resp::encode_request({"CLIENT", "PROXIED", local_ ? "LOCAL" : "REMOTE"});
}

void Conversation::from_leader(std::string_view bytes) {
  while (!bytes.empty() && !wants_another_ && !over_) {
    if (streams_ && queue_.empty()) {
      to_client_.append(bytes);
      return;
    }
    const std::string_view part = bytes.substr(0, scanner_.scan(bytes));
    bytes.remove_prefix(part.size());
    if (passing_) {
      to_client_.append(part);
      if (scanner_.ended()) passing_ = false, end_passing();
    } else if (scanner_.ended() && partial_.empty()) {
      take(part);
    } else {
      partial_.append(part);
      if (scanner_.ended()) {
        take(std::exchange(partial_, {}));
      } else if (partial_.size() > kWholeMax) {
        pass_on();
      }
    }
  }
  if (mistaken_ && queue_.empty()) {
    sent_ = answered_;
    mistaken_ = false;
  }
  send_requests();
}

// A long reply goes on to the client as it comes, unless earlier ones are missing.
void Conversation::pass_on() {
  passing_unasked_ = is_unasked(partial_);
  const bool is_next = settled_ == 0 && !queue_.empty() && queue_.front().part == Part::kClients;
  if (!passing_unasked_ && !is_next) return;
  to_client_.append(partial_);
  partial_.clear();
  passing_ = true;
}

void Conversation::end_passing() {
  if (!passing_unasked_ && --queue_.front().replies == 0) finish_front({});
  drop_silent();
}

// What belongs to no request: messages, invalidations, lines of MONITOR.
bool Conversation::is_unasked(std::string_view reply) const {
  if (settled_ == queue_.size() || borrower_ != nullptr) return true;
  if (reply.front() == '+') return answered_.monitors() && reply.size() > 1 && reply[1] >= '0' && reply[1] <= '9';
  if (reply.front() == '>') return !kind_of(reply).ends_with("subscribe");
  return reply.front() == '*' && answered_.subscribed() && !answered_.resp3() && kind_of(reply).ends_with("message");
}

void Conversation::take(std::string_view reply) {
  if (reply.starts_with(kDismissed)) {
    over_ = true;
    return;
  }
  if (is_unasked(reply)) {
    to_client_.append(reply);
    return;
  }
  Request& request = queue_[settled_];
  if (request.part == Part::kGreeting) return take_greeting(reply);
  if (reply.front() == '-') request.replies = 1;  // however many channels it names
  if (refuses(request, reply)) {
    note_leader(reply);
    request.in_doubt = reply.starts_with("-INDOUBT ");
    request.fate = Fate::kRefused;
    ++settled_;
  } else if (settled_ > 0) {
    request.reply.append(for_client(request, reply));
    if (--request.replies > 0) return;
    request.fate = Fate::kAnswered;
    ++settled_;
  } else {
    return answer(request, reply);
  }
  if (settled_ == queue_.size()) start_over();
}

// The next leader knows whether a command with an id has run. A script may return any error, also after it has written.
bool Conversation::refuses(const Request& request, std::string_view reply) const {
  if (reply.front() != '-') return reply.starts_with(kNodeSpeaks) && is_redirect(reply.substr(kNodeSpeaks.size()));
  if (!is_redirect(reply)) return request.has_id && reply.starts_with("-INDOUBT ");
  return old_ || request.command == nullptr || !commands::is_script_call(*request.command);
}

void Conversation::take_greeting(std::string_view reply) {
  queue_.pop_front();
  if (is_redirect(reply) || reply.starts_with("-LOADING ")) {
    note_leader(reply);
    return start_over();
  }
  if (reply.front() == '-' && !reply.starts_with("-ERR unknown")) {  // an older release knows no greeting
    to_client_.append(reply);
    over_ = true;
    return;
  }
  old_ = reply.front() == '-';
  over_ = over_ || (std::exchange(closed_, false) && !old_ && reply == term_);
  term_ = reply;
  open_ = true;
  searching_ = false;
  rebuild();
}

// "-MOVED 1234 host:port"; whoever knows no leader names none.
void Conversation::note_leader(std::string_view reply) {
  leader_.clear();
  if (reply.starts_with(kNodeSpeaks)) reply.remove_prefix(kNodeSpeaks.size());
  if (!reply.starts_with("-MOVED ")) return;
  reply = reply.substr(0, reply.find('\r'));
  leader_ = reply.substr(reply.rfind(' ') + 1);
}

std::string_view Conversation::for_client(const Request& request, std::string_view reply) const {
  if (request.part == Part::kClients) return reply;
  if (request.part != Part::kBroken) return {};
  return answered_.resp3() ? "_\r\n" : "*-1\r\n";
}

void Conversation::answer(Request& request, std::string_view reply) {
  to_client_.append(for_client(request, reply));
  if (--request.replies > 0) return;
  finish_front(reply);
  drop_silent();
}

// No reply: it has succeeded.
void Conversation::finish_front(std::string_view reply) {
  finish(queue_.front(), reply);
  queue_.pop_front();
}

void Conversation::finish(const Request& request, std::string_view reply) {
  if (request.stateful) remember(request, reply);
  note_own_answer(request, reply);
  // Its password has changed, for example: it must not go on as somebody else.
  if (request.part == Part::kRebuild && reply.starts_with('-')) over_ = true;
  done_ += request.size;
}

void Conversation::remember(const Request& request, std::string_view reply) {
  const CommandId id = request.command->id;
  const bool discarded =
      id == CommandId::kExec && (request.part == Part::kBroken || reply == "*-1\r\n" || reply == "_\r\n");
  if (discarded || reply.starts_with('-')) {
    answered_.failed(*request.command);
    mistaken_ = mistaken_ || !request.queued;
    return;
  }
  auto parser = resp::RequestParser::without_limits();
  static_cast<void>(parser.parse(std::string_view(requests_).substr(done_, request.size)));
  answered_.apply(*request.command, parser.arguments());
  over_ = over_ || id == CommandId::kQuit;
}

// Requests without a reply are done as soon as they are the first.
void Conversation::drop_silent() {
  while (settled_ == 0 && !queue_.empty() && queue_.front().replies == 0) finish_front({});
}

void Conversation::drop_answered() {
  if (done_ < requests_.size() - done_) return;  // so that each byte is moved a few times at most
  requests_.erase(0, done_);
  parsed_ -= done_;
  done_ = 0;
  if (requests_.empty() && requests_.capacity() > kWholeMax) requests_.shrink_to_fit();
}

}  // namespace redraft::proxy
