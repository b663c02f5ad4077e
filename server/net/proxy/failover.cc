#include <algorithm>
#include <string>

#include "server/net/proxy/conversation.h"

// What becomes of a conversation when its leader goes: what is sent again, what is answered here, and how the next
// connection becomes like the last.

namespace redraft::proxy {
namespace {

constexpr std::string_view kInDoubt =
    "-INDOUBT outcome unknown: the leader went away, and the write may or may not take effect\r\n";
constexpr std::string_view kOvertaken =
    "-CLUSTERDOWN The leader changed before this command ran, and what was sent behind it may have run\r\n";
constexpr std::string_view kTooLate = "The leader changed before this ran, and its client had hung up";

// It only says how later commands are to run, and the next leader is told.
bool prepares(const commands::Command& command) {
  using enum commands::CommandId;
  return command.id == kMulti || command.id == kDiscard || command.id == kWatch || command.id == kUnwatch ||
         command.id == kClientOnce;
}

// Without it, what a client has sent behind it would run in another database or as another user.
bool is_relied_on(const commands::Command& command) {
  using enum commands::CommandId;
  return command.id == kSelect || command.id == kAuth || command.id == kHello || command.id == kReset ||
         command.id == kQuit || command.name == "client|reply";
}

}  // namespace

void Conversation::hang_up() {
  hung_up_ = true;
  if (searching_) give_up(kTooLate);
}

void Conversation::rebuild() {
  over_ = over_ || !answered_.can_rebuild();
  if (over_) return;
  // Nobody knows what has changed since the last connection went.
  if (answered_.tracks() && answered_.resp3()) to_client_.append(">2\r\n$10\r\ninvalidate\r\n_\r\n");
  for (const ConnectionState::Step& step : answered_.rebuild()) {
    send_own(step.may_fail ? Part::kReplay : Part::kRebuild, step.request, step.replies);
  }
  sent_ = answered_;
  mistaken_ = false;
  drop_silent();
}

bool Conversation::ends_with_leader() const {
  const auto shuts_down = [](const Request& request) {
    return request.command != nullptr && request.command->name == "shutdown";
  };
  const bool misjudged = mistaken_ && !queue_.empty();  // what was taken for queued may have run
  return over_ || raw_ || passing_ || sent_all() || (open_ && misjudged) || std::ranges::any_of(queue_, shuts_down);
}

void Conversation::closed() {
  closed_ = closed_ || open_;
  lost();
}

void Conversation::lost() {
  if (ends_with_leader()) {
    over_ = true;
    return;
  }
  leader_.clear();
  for (; settled_ < queue_.size(); ++settled_) {
    Request& request = queue_[settled_];
    request.fate = request.in_doubt && !request.has_id ? Fate::kAnswered : Fate::kRefused;
    if (request.fate == Fate::kAnswered && request.replies > 0) request.reply = kInDoubt;
  }
  start_over();
}

// A read that is sent again would see what a command with an id behind it has done already.
void Conversation::doubt_what_would_be_overtaken() {
  bool repeats = false;
  for (Request& request : queue_) {
    if (request.fate != Fate::kRefused || request.part != Part::kClients) continue;
    if (repeats && request.in_doubt) {
      request.fate = Fate::kAnswered;
      if (request.replies > 0) request.reply = kInDoubt;
    }
    repeats = repeats || !(request.in_doubt || request.queued || prepares(*request.command));
  }
}

// All that the last leader was sent has its fate. What it refused is sent to the next one, but for what would run
// behind something later.
void Conversation::start_over() {
  leave_borrower();
  doubt_what_would_be_overtaken();
  while (!queue_.empty() && queue_.back().fate != Fate::kAnswered) queue_.pop_back();
  for (const Request& request : queue_) {
    if (request.command == nullptr) continue;
    if (request.fate == Fate::kAnswered) {
      to_client_.append(request.reply);
      finish(request, request.reply);
    } else {
      answer_unsent(request, kOvertaken);
    }
  }
  queue_.clear();
  settled_ = ahead_ = 0;
  parsed_ = done_;
  drop_answered();
  sent_ = answered_;
  parser_ = resp::RequestParser::without_limits();
  scanner_ = ReplyScanner();
  partial_.clear();
  to_leader_.clear();
  open_ = proven_ = false;
  wants_another_ = searching_ = true;
  if (hung_up_) give_up(kTooLate);
}

// No leader will get it. One with an id may have run at an earlier attempt.
void Conversation::answer_unsent(const Request& request, std::string_view refusal) {
  std::string_view reply = request.has_id ? kInDoubt : refusal;
  if (request.queued) {
    reply = "+QUEUED\r\n";
  } else if (prepares(*request.command)) {
    reply = "+OK\r\n";
  } else if (is_relied_on(*request.command)) {
    over_ = true;
  }
  if (request.replies > 0) to_client_.append(reply);
  finish(request, reply);
}

void Conversation::give_up(std::string_view why) {
  if (open_) return;
  const std::string refusal = "-CLUSTERDOWN " + std::string(why) + "\r\n";
  auto parser = resp::RequestParser::without_limits();
  while (!over_ && parser.parse(std::string_view(requests_).substr(done_)) == resp::RequestParser::Outcome::kRequest) {
    answer_unsent(describe(parser.arguments(), parser.consumed()), refusal);
  }
  parsed_ = done_;
  drop_answered();
  over_ = over_ || hung_up_;
}

}  // namespace redraft::proxy
