// The functions of ProxiedConnection that begin a connection to a leader, and restore the client's state there.

#include <utility>

#include "base/check.h"
#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/client/reply_kinds.h"

namespace redraft::proxy {

using protocol::is_misrouted;
using protocol::without_mark;

void ProxiedConnection::connected() {
  ensure(!open() && !handshake_.pending() && queue_.empty(),
         "a connection is made only when the previous one is settled");
  if (phase_ == Phase::kLeft) phase_ = Phase::kSearching;
  std::optional<Handshake::InterruptedWait> wait;
  if (oldest_.interrupted) wait = {.waited_ms = now_ms_ - oldest_.since_ms, .rank = oldest_.rank};
  stream_.output = handshake_.begin(wait);
}

void ProxiedConnection::on_handshake_reply(std::string_view reply) {
  switch (const Handshake::Outcome outcome = handshake_.on_reply(reply, answered_, oldest_.interrupted)) {
    case Handshake::Outcome::kAccepted:
      // A node holds a handshake during an election. If it wins, only its term shows that the leader has changed.
      if (client_.gave_up() && phase_ == Phase::kFirstContact && handshake_.term() > expected_term_)
        return leave_leader();
      phase_ = Phase::kOpen;
      has_refused_ = false;
      read_to_refuse_ = 0;
      if (deferred_state_ == DeferredState::kUnsent) deferred_state_ = DeferredState::kRestored;
      return awaits_outcome() ? send_step({session_.outcome_request()}) : rebuild();
    case Handshake::Outcome::kTryAnother:
      note_leader(reply);
      return leave_leader();
    case Handshake::Outcome::kRejected:
      answer_abandoned();
      push(reply);
      return client_.close(CloseReason::kRejected);
    case Handshake::Outcome::kDismissed:
    case Handshake::Outcome::kStateLost:
      answer_abandoned();
      client_.close(outcome == Handshake::Outcome::kDismissed ? CloseReason::kClosedByNode : CloseReason::kStateLost);
  }
}

void ProxiedConnection::rebuild() {
  ConnectionState::Move move{.reports_lost_watches = routed_ && authenticated()};
  resume_messages(move);
  if (routed_ && authenticated()) move.after_login = ids_.announcement(answered_, requests_.unanswered());
  if (handshake_.sends_address()) send_step({.request = handshake_.address_request(), .kind = Step::Kind::kMayFail});
  for (Step& step : answered_.rebuild(move)) send_step(std::move(step));
  session_.connected();  // `send_requests` begins it, as the last step
  if (stream_.steps.empty()) finish_rebuild();
}

void ProxiedConnection::send_step(Step step) {
  stream_.output += std::exchange(step.request, {});
  stream_.steps.push_back(std::move(step));
}

void ProxiedConnection::on_step_reply(std::string_view reply) {
  if (is_misrouted(reply) || is_redirect(reply)) {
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
  if (reply.front() == '-' && kind != Step::Kind::kMayFail) {
    client_.close(kind == Step::Kind::kMessageCheck ? CloseReason::kMissedMessage : CloseReason::kStateLost);
  }
  if (kind == Step::Kind::kWatchCheck) {
    const protocol::WatchCheck check = protocol::parse_watch_check(reply);
    if (check != protocol::WatchCheck::kUnchanged) answered_.break_watch();
    if (check == protocol::WatchCheck::kLeaderAborts) answered_.note_leader_aborts();
  }
  if (stream_.steps.empty() && !client_.closing()) finish_rebuild();
}

// The function also runs after a session was renewed at the same leader.
void ProxiedConnection::finish_rebuild() {
  // Make a tracking client flush its cache: it has missed all invalidations since the previous connection ended.
  if (gap_.has_begun() || deferred_state_ != DeferredState::kNone) push(answered_.cache_flush());
  gap_.end();
  if (!session_.needs_begin()) gap_.on_later_reply();
  if (departure_ == Departure::kLost) departure_ = Departure::kUnplanned;
  rewind();
}

}  // namespace redraft::proxy
