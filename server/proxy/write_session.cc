#include "server/proxy/write_session.h"

#include <algorithm>
#include <utility>

#include "resp/request.h"
#include "server/proxy/node_protocol.h"
#include "server/proxy/request_kinds.h"

namespace redraft::proxy {
namespace {

// Every node stores a session's replies until they are confirmed. The requests in flight are therefore limited so that
// their replies take about kStoredBytesMax, if they are as large as recent ones.
constexpr std::size_t kStoredBytesMax = std::size_t{16} << 20;
constexpr std::size_t kInFlightMax = 2048;
constexpr std::size_t kFirstReplyBytes = std::size_t{64} << 10;  // assumed until there are replies
// Replies are confirmed together with the next write, or alone once they exceed this size.
constexpr std::size_t kUnconfirmedBytesMax = std::size_t{4} << 10;
constexpr std::size_t kBytesPerReply = 32;

}  // namespace

// ---- Beginning and ending

std::string WriteSession::begin_request(bool misrouted) {
  active_ = needs_begin_ = false;
  return resp::encode_request({"CLIENT", "PROXIED", "SESSION", wanted_ ? "1" : "0", std::to_string(term_),
                               std::to_string(connection_), misrouted ? "1" : "0"});
}

void WriteSession::on_step_reply(std::string_view reply) {
  if (take_word(reply) != "+SESSION") return;
  term_ = take_number(reply);
  connection_ = take_number(reply);
  answered_ = take_number(reply);
  leader_renames_ = take_number(reply) != 0;
  active_ = term_ != 0 && offered_;
  new_read_ = write_ = prefaced_write_ = unconfirmed_bytes_ = 0;
  recent_reply_ = kFirstReplyBytes;
}

std::string WriteSession::outcome_request() const {
  return resp::encode_request(
      {"CLIENT", "PROXIED", "OUTCOME", std::to_string(term_), std::to_string(connection_), std::to_string(answered_)});
}

bool WriteSession::end() {
  active_ = needs_begin_ = false;
  return std::exchange(wanted_, false) && std::exchange(offered_, false);
}

// ---- Requests

WriteSession::Kind WriteSession::kind_of(const commands::Command& command, const ConnectionState& state,
                                         bool routed) const {
  using enum commands::CommandId;
  if (!active_) return Kind::kUnrecorded;
  if (state.in_transaction() && state.queues(command)) return Kind::kPredictable;
  if (commands::is_simple(command)) {
    if (command.is(commands::kWrite)) return Kind::kLogged;
    // A read of several shards is never logged.
    return routed && command.range.last != command.range.first ? Kind::kRepeatable : Kind::kRead;
  }
  if (command.id == kExec) return state.exec_writes() ? Kind::kLogged : Kind::kRepeatable;
  if (prepares(command) && command.id != kWatch) return Kind::kPredictable;
  // An unknown name may stand for any command, even SHUTDOWN, if the leader renames commands.
  if (&command == &kUnknownCommand) return leader_renames_ ? Kind::kUnrecorded : Kind::kLogged;
  if (is_repeatable(command) && command.id != kQuit) return Kind::kRepeatable;  // QUIT ends the session
  const bool is_logged = command.where == commands::Where::kLeader && !command.is(commands::kAdmin) &&
                         command.id != kMigrate && command.id != kFtCursorRead &&
                         !(routed && (command.categories & commands::kSearchCategory) != 0);
  return is_logged ? Kind::kLogged : Kind::kUnrecorded;
}

// An unrecorded request is never in flight together with a logged one, whose outcome would say nothing about it.
bool WriteSession::admit(Kind kind, std::size_t in_flight, bool is_begun) {
  if (!active_) return true;
  if (in_flight == 0) unrecoverable_ = recorded_ = 0;  // a shared connection may have answered these numbers
  const std::uint64_t number = answered_ + in_flight + 1;
  if (kind == Kind::kLogged) {
    if (unrecoverable_ > answered_) return false;
    write_ = number;
    if (in_flight > 0 && (in_flight >= kInFlightMax || in_flight * recent_reply_ > kStoredBytesMax)) return false;
  } else if (kind == Kind::kRead && !is_begun) {
    new_read_ = number;
  } else if (kind != Kind::kPredictable) {
    if (kind == Kind::kUnrecorded && recorded_ > answered_) return false;
    unrecoverable_ = number;
  }
  if (kind != Kind::kUnrecorded) recorded_ = number;
  return true;
}

void WriteSession::answered(std::string_view reply) {
  const bool may_be_stored = ++answered_ <= write_ || reply.starts_with('-');
  unconfirmed_bytes_ += kBytesPerReply + (may_be_stored ? reply.size() : 0);
  recent_reply_ = std::max(reply.size(), recent_reply_ - recent_reply_ / 8);
}

std::string WriteSession::take_preface() {
  if (!active_) return {};
  const std::uint64_t writes_until = std::exchange(prefaced_write_, write_) != write_ ? write_ : 0;
  if (new_read_ > writes_until) unrecoverable_ = std::max(unrecoverable_, new_read_);
  const bool logs_reads = std::exchange(new_read_, 0) != 0 && writes_until != 0;
  if (!logs_reads && unconfirmed_bytes_ <= (writes_until != 0 ? 0 : kUnconfirmedBytesMax)) return {};
  unconfirmed_bytes_ = 0;
  return resp::encode_request({"CLIENT", "PROXIED", "SEEN", std::to_string(answered_), std::to_string(writes_until)});
}

}  // namespace redraft::proxy
