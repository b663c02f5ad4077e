#include "server/proxy/client/write_session.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/commands/read_meter.h"
#include "server/commands/scripts.h"
#include "server/commands/streams.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/replies.h"
#include "server/proxy_protocol/requests.h"
#include "server/store/session_table.h"
#include "server/store/slot.h"

namespace redraft::proxy {
namespace {

constexpr std::size_t kWindowMin = 2;
// Replies are confirmed together with the next write, or alone once they exceed this size.
constexpr std::size_t kUnconfirmedBytesMax = store::SessionTable::kAllowance;
constexpr std::size_t kBytesPerReply = 32;
constexpr std::size_t kRepliesInFlightBytes = store::SessionTable::kSessionBudget * 3 / 4;
constexpr std::size_t kLongReadsMax = 64;

bool names_several_slots(const commands::Command& command, std::span<const std::string_view> arguments) {
  if (command.find_keys == nullptr && command.range.last == command.range.first) return false;
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  const auto slot_at = [arguments](std::uint32_t position) { return store::slot_of(arguments[position]); };
  return std::ranges::adjacent_find(positions, std::not_equal_to(), slot_at) != positions.end();
}

// A read of several shards is never logged.
WriteSession::Kind kind_of_read(const commands::Command& command, std::span<const std::string_view> arguments,
                                bool routed) {
  const bool may_span_shards =
      routed && (command.reach == commands::Reach::kKeyspace || names_several_slots(command, arguments));
  return may_span_shards ? WriteSession::Kind::kRepeatable : WriteSession::Kind::kRead;
}

}  // namespace

// ---- Beginning and ending

void WriteSession::connected() {
  ensure(state_ == State::kDetached, "a session is left before the next leader gets the connection's state");
  state_ = State::kDue;
}

void WriteSession::renew() {
  if (state_ != State::kDetached) state_ = active() ? State::kRenewalDue : State::kDue;
}

std::string WriteSession::begin_request() {
  ensure(needs_begin(), "a session begins only when that is due");
  state_ = State::kInactive;
  return protocol::encode(protocol::BeginSession{.wanted = wanted_ ? protocol::BeginSession::kWithDeferral : 0,
                                                 .previous_term = term_,
                                                 .previous_connection = connection_,
                                                 .misrouted = misrouted_,
                                                 .ticket = ticket_.value_or(0),
                                                 .awaits_forwarding = awaits_forwarding_});
}

void WriteSession::on_step_reply(std::string_view reply) {
  const auto begun = protocol::parse_simple<protocol::SessionBegun>(reply);
  if (!begun) return;
  term_ = begun->term;
  connection_ = begun->connection;
  began_ = answered_ = begun->last_request;
  leader_renames_ = begun->renames_commands;
  leader_logs_publish_ = begun->logs_publish.value_or(false);
  ticket_ = begun->ticket != 0U ? begun->ticket : std::nullopt;
  if (state_ != State::kDetached) {
    const bool is_due = needs_begin();
    state_ = term_ != 0 ? State::kActive : State::kInactive;
    if (is_due) renew();
  }
  new_read_ = write_ = sure_write_ = sent_write_ = prefaced_write_ = unconfirmed_bytes_ = 0;
}

void WriteSession::on_note(const protocol::Note& note) {
  if (note.as<protocol::note::Renew>()) renew();
  if (note.as<protocol::note::Forwarding>()) awaits_forwarding_ = true;
  if (note.as<protocol::note::Forwarded>()) awaits_forwarding_ = false;
}

void WriteSession::deferred(const commands::Command& oldest) {
  ensure(answered_ >= began_, "a session's requests are answered in order");
  window_ = std::max(std::clamp<std::size_t>(answered_ - began_, window_ / 16, window_ / 2), kWindowMin);
  ensure(window_ <= kInFlightMax, "a deferral never widens the window");
  if (!oldest.is(commands::kWrite)) {
    LongRead& read = long_reads_[oldest.id];
    read.requests = read.requests_left = std::clamp<std::size_t>(4 * read.requests, 1, kLongReadsMax);
  }
  renew();
}

std::string WriteSession::outcome_request() const {
  return protocol::encode(protocol::AskOutcome{term_, connection_, answered_, ticket_});
}

bool WriteSession::end() {
  const bool tells_leader = std::exchange(wanted_, false) && state_ != State::kDetached;
  if (state_ != State::kDetached) state_ = tells_leader ? State::kDetached : State::kInactive;
  return tells_leader;
}

// ---- Requests

WriteSession::Kind WriteSession::kind_of(const commands::Command& command, std::span<const std::string_view> arguments,
                                         const ConnectionState& state, bool routed) const {
  using enum commands::CommandId;
  if (!active()) return Kind::kUnrecorded;
  if (state.in_transaction() && state.queues(command)) return Kind::kPredictable;
  if (commands::is_simple(command)) {
    return command.is(commands::kWrite) ? Kind::kLogged : kind_of_read(command, arguments, routed);
  }
  if (commands::may_only_read(command)) return Kind::kUndecided;
  if (command.where == commands::Where::kForward) return leader_logs_publish_ ? Kind::kLogged : Kind::kUnrecorded;
  if (command.id == kExec) {
    if (state.exec_writes()) return state.transaction_has_script() ? Kind::kUndecided : Kind::kLogged;
    return state.discards_exec() ? Kind::kRepeatable : Kind::kRead;
  }
  if (prepares(command) && command.id != kWatch) return Kind::kPredictable;
  // An unknown name may stand for any command, even SHUTDOWN, if the leader renames commands.
  if (&command == &kUnknownCommand) return leader_renames_ ? Kind::kUnrecorded : Kind::kLogged;
  if (is_repeatable(command) && command.id != kQuit) {  // QUIT ends the session
    const bool may_be_logged =
        commands::may_repeat_on_all_nodes(command) && !(command.id == kXread && commands::xread_blocks(arguments));
    return may_be_logged ? kind_of_read(command, arguments, routed) : Kind::kRepeatable;
  }
  const bool is_logged = command.where == commands::Where::kLeader && !command.is(commands::kAdmin) &&
                         command.id != kMigrate && command.id != kFtCursorRead &&
                         !(routed && (command.categories & commands::kSearchCategory) != 0);
  return is_logged ? Kind::kLogged : Kind::kUnrecorded;
}

// Waiting for replies costs less than the deferral that follows when they use up the session's budget.
bool WriteSession::window_is_full(std::size_t in_flight) const {
  return in_flight >= window_ || (in_flight >= kWindowMin && in_flight * mean_reply_bytes_ > kRepliesInFlightBytes);
}

// An unrecorded request is never in flight together with a logged one, whose outcome would say nothing about it.
bool WriteSession::admit(const commands::Command& command, Kind kind, std::size_t in_flight, bool is_begun) {
  if (!active()) return true;
  if (in_flight == 0) unrecoverable_ = recorded_ = 0;  // the numbers may be those of an earlier session
  const std::uint64_t number = answered_ + in_flight + 1;
  const auto long_read = kind == Kind::kPredictable ? long_reads_.end() : long_reads_.find(command.id);
  const bool runs_alone = long_read != long_reads_.end() && long_read->second.requests_left > 0;
  if (kind == Kind::kLogged || kind == Kind::kUndecided) {
    if (unrecoverable_ > answered_) return false;
    write_ = number;
    if (kind == Kind::kLogged) sure_write_ = number;
    if (window_is_full(in_flight) || (paused_ && !is_begun)) return false;
    if (kind == Kind::kUndecided && !runs_alone) {
      // A later write is not held back for the script, so it would be deferred unless the script is logged.
      if (sent_write_ > answered_) ++write_;
      has_new_script_ = true;
    }
    sent_write_ = number;
    bytes_since_write_ = 0;
  } else if (kind == Kind::kRead && !is_begun && !runs_alone) {
    new_read_ = number;
  } else if (kind != Kind::kPredictable) {
    if (kind == Kind::kUnrecorded && recorded_ > answered_) return false;
    unrecoverable_ = number;
  }
  if (runs_alone) {
    --long_read->second.requests_left;
    unrecoverable_ = number;
  }
  if (kind != Kind::kUnrecorded) recorded_ = number;
  return true;
}

void WriteSession::answered(const commands::Command& command, std::string_view reply) {
  const bool may_be_stored = ++answered_ <= write_;
  const std::size_t stored_bytes = may_be_stored ? reply.size() : 0;
  unconfirmed_bytes_ += kBytesPerReply + stored_bytes;
  mean_reply_bytes_ = (15 * mean_reply_bytes_ + std::min(stored_bytes, kRepliesInFlightBytes)) / 16;
  bytes_since_write_ += reply.size();
  window_ = std::min(window_ + 1, kInFlightMax);
  if (!long_reads_.empty() && answered_ < write_) long_reads_.erase(command.id);  // it was short this time
}

// Stored replies come before any long reply that is not stored, since the leader logs nothing after an unconfirmed one.
bool WriteSession::awaits_stored_reply() const {
  return active() && sent_write_ > answered_ && bytes_since_write_ <= store::SessionTable::kSessionBudget;
}

std::string WriteSession::take_preface(bool confirms_all) {
  if (!active()) return {};
  ensure(sure_write_ <= write_ && sent_write_ <= write_, "the leader is told of the newest write");
  const std::uint64_t writes_until = std::exchange(prefaced_write_, write_) != write_ ? write_ : 0;
  if (new_read_ >= writes_until) unrecoverable_ = std::max(unrecoverable_, new_read_);
  const bool logs_reads = (new_read_ != 0 || has_new_script_) && writes_until != 0;
  new_read_ = 0;
  has_new_script_ = false;
  if (!logs_reads && unconfirmed_bytes_ <= (confirms_all || writes_until != 0 ? 0 : kUnconfirmedBytesMax)) return {};
  unconfirmed_bytes_ = 0;
  return protocol::encode(protocol::Seen{answered_, writes_until, sure_write_});
}

}  // namespace redraft::proxy
