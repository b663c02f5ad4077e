#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "resp/number.h"
#include "resp/reply_reader.h"
#include "resp/request.h"
#include "server/commands/scripts.h"
#include "server/proxy/conversation.h"
#include "server/proxy/node_protocol.h"

// The part of Conversation that deals with a change of leader: which requests are sent again, which are answered here,
// and how the next connection gets the state of the last one.

namespace redraft::proxy {
namespace {

constexpr std::string_view kInDoubt =
    "-INDOUBT outcome unknown: the leader went away, and the write may or may not take effect\r\n";
constexpr std::string_view kOvertaken =
    "-INDOUBT outcome unknown: the leader went away, and a later command of the pipeline may have run\r\n";
constexpr std::string_view kTooLate = "The leader changed before this ran, and its client had hung up";

// A client that closes its connection this soon after its last request has not waited for a reply.
constexpr std::uint64_t kImmediateClose_ms = 20;
// A node may not have noticed yet that this client's previous connection to it is closed.
constexpr std::uint32_t kIdConflictsMax = 20;

// The command only says how later commands are to run, and the rebuild tells the next leader.
bool prepares(const commands::Command& command) {
  using enum commands::CommandId;
  return command.id == kMulti || command.id == kDiscard || command.id == kWatch || command.id == kUnwatch ||
         command.id == kClientOnce;
}

// For a command that `prepares` and is not queued: whether Redis would accept it.
bool is_valid_in(const ConnectionState& state, const commands::Command& command) {
  if (state.subscribed() && !state.resp3()) return false;
  return state.in_transaction() == (command.id == commands::CommandId::kDiscard);
}

// Without the command, later ones would run in another database, as another user, or with other replies.
bool is_relied_on(const commands::Command& command) {
  using enum commands::CommandId;
  return command.id == kSelect || command.id == kAuth || command.id == kHello || command.id == kReset ||
         command.id == kQuit || command.name == "client|reply";
}

// An error means that nothing has changed, except from a script, which an unknown command may be.
bool is_error_without_effect(const commands::Command& command, std::string_view reply) {
  if (reply.front() != '-' || reply.starts_with("-INDOUBT ") || commands::is_script_call(command)) return false;
  return &command != &kUnknownCommand || reply.starts_with("-ERR unknown ") ||
         reply.starts_with("-ERR wrong number ") || reply.starts_with("-EXECABORT ");
}

std::uint64_t number_in(std::string_view text) {
  return resp::parse_uint64(text).value_or(0);
}

}  // namespace

// ---- Arriving at a leader

void Conversation::connected() {
  ensure(!open_ && !greeting_ && queue_.empty(), "a connection is made only when the previous one is settled");
  wants_another_ = false;
  greeting_ = true;
  greeted_with_wait_ = oldest_.interrupted;
  const std::uint64_t waited_ms = oldest_.interrupted ? now_ms_ - oldest_.since_ms : 0;
  const std::string id = std::to_string(client_id_);
  const std::string waited = std::to_string(waited_ms);
  const std::string rank = std::to_string(oldest_.rank);
  std::vector<std::string_view> words{"CLIENT", "PROXIED", local_ ? "LOCAL" : "REMOTE", id, waited, rank};
  if (by_tls_) words.emplace_back("1");
  to_leader_ = resp::encode_request(words);
}

// The greeting that every release with a proxy port knows. It asks for no notes.
std::string Conversation::basic_greeting() const {
  return resp::encode_request({"CLIENT", "PROXIED", local_ ? "LOCAL" : "REMOTE"});
}

void Conversation::take_greeting(std::string_view reply) {
  if (reply.starts_with("-ERR wrong number of arguments")) {
    to_leader_ += basic_greeting();
    return;
  }
  greeting_ = false;
  const bool id_conflict = reply.starts_with("-ERR The client id ");
  // If the blocked command was given up meanwhile, the node would take a later one for it.
  const bool outdated = greeted_with_wait_ && !oldest_.interrupted;
  if (id_conflict && ++id_conflicts_ > kIdConflictsMax) {
    over_ = true;
  } else if (is_redirect(reply) || reply.starts_with("-LOADING ") || id_conflict || outdated) {
    note_leader(reply);
    start_over();
  } else if (reply.front() == '-' && !reply.starts_with("-ERR unknown")) {  // the first release knows no greeting
    to_client_.append(reply);
    over_ = true;
  } else if (accept_greeting(reply) && answered_.can_rebuild()) {
    rebuild();
  } else {
    over_ = true;
  }
}

// The reply is "+term id authenticated", or ":term" or an error from earlier releases. Returns false if the client's
// connection cannot continue at this leader.
bool Conversation::accept_greeting(std::string_view reply) {
  std::array<std::uint64_t, 3> numbers{};
  std::string_view rest = reply.substr(1);
  for (std::uint64_t& number : numbers) {
    const std::size_t end = std::min(rest.find_first_of(" \r"), rest.size());
    number = number_in(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  const auto [term, client_id, authenticated] = numbers;
  const bool kept_id = sends_notes_ && reply.front() == '+';
  knows_no_ids_ = reply.front() == '-';
  sends_notes_ = reply.front() == '+';
  const bool closed_on_purpose = std::exchange(closed_, false) && !knows_no_ids_ && term == term_;
  term_ = term;
  open_ = true;
  searching_ = false;
  id_conflicts_ = 0;
  if (closed_on_purpose || (!kept_id && answered_.knows_its_id())) return false;
  if (!sends_notes_) return true;
  client_id_ = client_id;
  // On one Redis, a client that came in without a password stays in when a password is set.
  const bool locked_out = needs_no_password_ && authenticated == 0 && !answered_.logged_in();
  needs_no_password_ = authenticated != 0;
  return !locked_out;
}

void Conversation::rebuild() {
  ConnectionState::Move move{.keeps_watches = sends_notes_ && !lost_, .gap_ms = {}};
  if (sends_notes_ && gap_began_ms_) move.gap_ms = now_ms_ - *gap_began_ms_;
  for (Step& step : answered_.rebuild(move)) {
    to_leader_ += std::exchange(step.request, {});
    steps_.push_back(std::move(step));
  }
  if (steps_.empty()) finish_rebuild();
}

void Conversation::take_step(std::string_view reply) {
  if (is_redirect(reply) || reply.starts_with(kNodeSpeaks)) {
    note_leader(reply);
    return start_over();
  }
  Step& step = steps_.front();
  // If the user's password has changed, for example, the client must not continue as somebody else.
  if (reply.front() == '-' && step.kind != Step::Kind::kMayFail) over_ = true;
  if (step.kind == Step::Kind::kWatchCheck && reply != ":0\r\n") answered_.break_watch();
  if (--step.replies == 0) steps_.pop_front();
  if (steps_.empty() && !over_) finish_rebuild();
}

void Conversation::finish_rebuild() {
  // No invalidation has reached the client since its previous connection ended.
  to_client_.append(answered_.cache_flush());
  gap_began_ms_.reset();
  lost_ = false;
  sent_ = answered_;
  sent_is_stale_ = false;
}

// Notes of unknown kinds are ignored, so that later releases can add some.
void Conversation::take_note(std::string_view note) {
  const resp::ReplyRead read = resp::read_reply(note);
  const auto word = [&read](std::size_t i) -> std::string_view {
    return i < read.reply.elements.size() ? read.reply.elements[i].text : std::string_view();
  };
  const bool about_oldest = settled_ == 0 && !queue_.empty() && commands::may_block(*queue_.front().command);
  if (word(1) == "transfer") {
    transferring_ = true;
  } else if (word(1) == "moved") {
    successor_ = word(2);
  } else if (word(1) == "rank" && about_oldest) {
    oldest_.rank = number_in(word(2));
  } else if (word(1) == "retry-as" && about_oldest) {
    oldest_.retry_as = word(2);
  } else if (word(1) == "watched") {
    answered_.watched_at(number_in(word(2)), number_in(word(3)));
  } else if (word(1) == "invalidations") {
    answered_.receive_invalidations();
  }
}

// ---- Leaving a leader

void Conversation::hang_up() {
  hung_up_ = true;
  gave_up_ = now_ms_ > input_ms_ + kImmediateClose_ms;
  if (searching_ && too_late()) give_up(kTooLate);
}

// Records the fate of a request that was refused, or that came after a refused one.
void Conversation::settle(Request& request, std::string_view reply) {
  if (refuses(request, reply)) {
    note_leader(reply);
    request.in_doubt = reply.starts_with("-INDOUBT ");
    request.fate = Fate::kRefused;
  } else {
    over_ = request.has_parts && reply.front() != '-';  // only the oldest request's parts can be counted
    const bool harmless = (request.queued ? reply == "+QUEUED\r\n" : !request.in_doubt) ||
                          is_error_without_effect(*request.command, reply);
    request.fate = harmless ? Fate::kHarmless : Fate::kAnswered;
    request.reply = reply;
  }
  if (++settled_ == queue_.size() && !over_) start_over();
}

// Takes the address from "-MOVED 1234 host:port". Other refusals name no leader.
void Conversation::note_leader(std::string_view redirect) {
  leader_ = successor_.value_or("");
  if (redirect.starts_with(kNodeSpeaks)) redirect.remove_prefix(kNodeSpeaks.size());
  if (!redirect.starts_with("-MOVED ")) return;
  redirect = redirect.substr(0, redirect.find('\r'));
  leader_ = redirect.substr(redirect.rfind(' ') + 1);
}

// Whether the client's connection has to be closed if the leader's is lost now.
bool Conversation::ends_with_leader() const {
  const auto shuts_down = [](const Request& request) { return request.command->name == "shutdown"; };
  const bool misjudged = sent_is_stale_ && !queue_.empty();  // a request that was taken for queued may have run
  const bool reply_is_cut = passing_ || matcher_.incomplete();
  return over_ || raw_ || reply_is_cut || sent_all() || misjudged || std::ranges::any_of(queue_, shuts_down);
}

bool Conversation::can_move() const {
  return open_ && !ends_with_leader() && std::ranges::none_of(queue_, &Request::in_doubt);
}

void Conversation::closed() {
  closed_ = closed_ || open_;
  heard_ms_ = now_ms_;  // all that the node has written has arrived
  lost();
}

void Conversation::lost() {
  if (ends_with_leader()) {
    over_ = true;
    return;
  }
  if (open_ && !gap_began_ms_) gap_began_ms_ = heard_ms_;
  lost_ = lost_ || open_;
  planned_ = transferring_ = false;
  leader_.clear();
  for (; settled_ < queue_.size(); ++settled_) {
    Request& request = queue_[settled_];
    request.fate = request.in_doubt && !request.has_id ? Fate::kAnswered : Fate::kRefused;
    if (request.fate == Fate::kAnswered) request.reply = kInDoubt;
  }
  start_over();
}

// A read that is sent again would see what a later command with an id may have done already. So that command is
// answered with INDOUBT and not sent again.
void Conversation::doubt_what_would_be_overtaken() {
  bool repeats = false;
  for (Request& request : queue_) {
    if (request.fate == Fate::kAnswered || request.discards) continue;
    const bool in_doubt = request.fate == Fate::kRefused && request.in_doubt;
    if (repeats && in_doubt) {
      request.fate = Fate::kAnswered;
      request.reply = kInDoubt;
    }
    repeats = repeats || !(in_doubt || request.queued || prepares(*request.command));
  }
}

// Leaves the node. The requests after the last one that may have changed data go to the next leader; the others are
// answered now.
void Conversation::start_over() {
  ensure(settled_ == queue_.size(), "every request that the node was sent has a fate");
  leave_borrower();
  doubt_what_would_be_overtaken();
  bool blocks = oldest_.interrupted;
  for (; !queue_.empty() && queue_.back().fate != Fate::kAnswered; queue_.pop_back()) {
    blocks = commands::may_block(*queue_.back().command) && !queue_.back().queued;
  }
  if (!queue_.empty()) blocks = false;  // it was still waiting for earlier replies
  while (!queue_.empty()) {
    if (queue_.front().fate == Fate::kRefused) {
      answer_unsent(kOvertaken);
    } else {
      static_cast<void>(answer_front(std::exchange(queue_.front().reply, {})));
    }
    if (matcher_.incomplete()) {  // a command that was taken for queued has run, and the rest of its reply is missing
      over_ = true;
      return;
    }
  }
  oldest_.interrupted = blocks;
  if (open_ && steps_.empty()) planned_ = transferring_;
  if (open_ && !gap_began_ms_) gap_began_ms_ = now_ms_;
  settled_ = ahead_ = 0;
  parsed_ = done_;
  drop_answered();
  sent_ = answered_;
  parser_ = resp::RequestParser::without_limits();
  scanner_ = ReplyScanner();
  steps_.clear();
  partial_.clear();
  to_leader_.clear();
  successor_.reset();
  open_ = greeting_ = transferring_ = raw_ = awaits_stream_ = sent_is_stale_ = proven_ = false;
  wants_another_ = searching_ = true;
  if (too_late()) give_up(kTooLate);
}

// Answers the oldest request, which no leader will get. If it has an id, it may have run at an earlier attempt.
void Conversation::answer_unsent(std::string_view refusal) {
  Request& request = queue_.front();
  const commands::Command& command = *request.command;
  request.fate = Fate::kRefused;
  std::string_view reply = request.has_id ? kInDoubt : refusal;
  if (answered_.queues(command)) {
    if (&command != &kUnknownCommand) reply = "+QUEUED\r\n";
  } else if (prepares(command) && is_valid_in(answered_, command)) {
    reply = "+OK\r\n";
  }
  const bool shown = answer_front(reply);
  if (command.id == commands::CommandId::kWatch) answered_.break_watch();
  if (reply.front() == '-' && (!shown || is_relied_on(command))) over_ = true;
}

void Conversation::give_up(std::string_view why) {
  if (open_) return;
  ensure(queue_.empty(), "no request is sent before a leader has accepted the greeting");
  const std::string refusal = "-CLUSTERDOWN " + std::string(why) + "\r\n";
  auto parser = resp::RequestParser::without_limits();
  while (!over_ && parser.parse(std::string_view(requests_).substr(done_)) == resp::RequestParser::Outcome::kRequest) {
    queue_.push_back(describe(parser.arguments(), parser.consumed()));
    answer_unsent(refusal);
  }
  parsed_ = done_;
  drop_answered();
  over_ = over_ || hung_up_;
}

}  // namespace redraft::proxy
