#include "server/proxy/client/write_session.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/replies.h"
#include "server/proxy_protocol/requests.h"
#include "server/store/session_table.h"

namespace redraft::proxy {
namespace {

constexpr std::size_t kWindowMin = 2;
// A leader of release 0.4.0 stores replies without a limit, so it gets few writes at a time.
constexpr std::size_t kWindowWithoutBudget = 16;
// Replies are confirmed together with the next write, or alone once they exceed this size.
constexpr std::size_t kUnconfirmedBytesMax = store::SessionTable::kAllowance;
constexpr std::size_t kBytesPerReply = 32;

}  // namespace

// ---- Beginning and ending

void WriteSession::connected(const Dialect& leader) {
  offered_ = needs_begin_ = leader.has_sessions;
  leader_has_positions_ = leader.has_positions;
  awaits_forwarding_ = awaits_forwarding_ && leader.has_positions;
}

std::string WriteSession::begin_request(bool misrouted) {
  active_ = needs_begin_ = false;
  protocol::BeginSession request{.wanted = wanted_ ? protocol::BeginSession::kWithDeferral : 0,
                                 .previous_term = term_,
                                 .previous_connection = connection_,
                                 .misrouted = misrouted,
                                 .ticket = ticket_};
  if (leader_has_positions_) {
    request.ticket = ticket_.value_or(0);
    request.awaits_forwarding = awaits_forwarding_;
  }
  return protocol::encode(request);
}

void WriteSession::on_step_reply(std::string_view reply) {
  const auto begun = protocol::parse_simple<protocol::SessionBegun>(reply);
  if (!begun) return;
  term_ = begun->term;
  connection_ = begun->connection;
  began_ = answered_ = begun->last_request;
  leader_renames_ = begun->renames_commands;
  leader_defers_ = begun->may_defer;
  leader_logs_publish_ = begun->logs_publish.value_or(false);
  ticket_ = begun->ticket != 0U ? begun->ticket : std::nullopt;
  active_ = term_ != 0 && offered_;
  new_read_ = write_ = sent_write_ = prefaced_write_ = unconfirmed_bytes_ = 0;
}

void WriteSession::deferred() {
  ensure(answered_ >= began_, "a session's requests are answered in order");
  window_ = std::clamp<std::size_t>(answered_ - began_, kWindowMin, std::max(window_ / 2, kWindowMin));
  renew();
}

std::string WriteSession::outcome_request() const {
  return protocol::encode(protocol::AskOutcome{term_, connection_, answered_, ticket_});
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
    // A read of several shards is never logged. A leader of release 0.4.0 would log a read of any size.
    const bool spans_shards = routed && command.range.last != command.range.first;
    return spans_shards || !leader_defers_ ? Kind::kRepeatable : Kind::kRead;
  }
  if (command.id == kPfcount) return Kind::kLogged;  // it may store the count
  if (command.where == commands::Where::kForward) return leader_logs_publish_ ? Kind::kLogged : Kind::kUnrecorded;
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
  if (in_flight == 0) unrecoverable_ = recorded_ = 0;  // the numbers may be those of an earlier session
  const std::uint64_t number = answered_ + in_flight + 1;
  if (kind == Kind::kLogged) {
    if (unrecoverable_ > answered_) return false;
    write_ = number;
    if (in_flight >= (leader_defers_ ? window_ : kWindowWithoutBudget) || (paused_ && !is_begun)) return false;
    sent_write_ = number;
    bytes_since_write_ = 0;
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
  const bool may_be_stored = ++answered_ <= write_ || (!leader_defers_ && reply.starts_with('-'));
  unconfirmed_bytes_ += kBytesPerReply + (may_be_stored ? reply.size() : 0);
  bytes_since_write_ += reply.size();
  window_ = std::min(window_ + 1, kInFlightMax);
}

// Stored replies come before any long reply that is not stored, since the leader logs nothing after an unconfirmed one.
bool WriteSession::awaits_stored_reply() const {
  return may_defer() && sent_write_ > answered_ && bytes_since_write_ <= store::SessionTable::kSessionBudget;
}

std::string WriteSession::take_preface(bool confirms_all) {
  if (!active_) return {};
  const std::uint64_t writes_until = std::exchange(prefaced_write_, write_) != write_ ? write_ : 0;
  if (new_read_ > writes_until) unrecoverable_ = std::max(unrecoverable_, new_read_);
  const bool logs_reads = std::exchange(new_read_, 0) != 0 && writes_until != 0;
  if (!logs_reads && unconfirmed_bytes_ <= (confirms_all || writes_until != 0 ? 0 : kUnconfirmedBytesMax)) return {};
  unconfirmed_bytes_ = 0;
  return protocol::encode(protocol::Seen{answered_, writes_until});
}

}  // namespace redraft::proxy
