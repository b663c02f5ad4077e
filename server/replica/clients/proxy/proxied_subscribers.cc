#include "server/replica/clients/proxy/proxied_subscribers.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "server/proxy_protocol/notes.h"
#include "server/replica/slice.h"

namespace redraft::replica {
namespace {

using CursorState = MessageCursor::State;

// A subscriber that gets no messages is told its position at this interval, and whenever this fraction of the backlog
// has been replaced.
constexpr std::uint64_t kPositionInterval_us = 1'000'000;
constexpr std::uint64_t kReportsPerBacklog = 8;
// A proxy ends a pause once it has no unanswered request of the client. This limit is for a client that always has one.
constexpr std::uint64_t kReplayPause_us = 500'000;

bool is_returning(const Session& session) {
  return session.proxy.cursor() != nullptr && session.proxy.cursor()->state == CursorState::kBehind;
}

}  // namespace

ProxiedSubscribers::ProxiedSubscribers(const ClientServices& services, PubSub& pubsub, Pushes& pushes, Events& events,
                                       Closer& closer, ReadyQueue& ready)
    : ClientComponent(services),
      pubsub_(pubsub),
      pushes_(pushes),
      events_(events),
      backlog_(events.backlog()),
      closer_(closer),
      ready_(ready) {}

// ---- Positions

void ProxiedSubscribers::follow(Session& session) {
  if (session.proxy.link->cursor) return;
  session.proxy.link->cursor.emplace();
  if (session.subscribed()) report_position(session);
}

// The position precedes the confirmation, so that the next leader replays nothing from before the subscription.
bool ProxiedSubscribers::hold(Session& session, const commands::Command& command) {
  const bool is_of_proxy = command.id == commands::CommandId::kClientProxied;
  if (!is_of_proxy && !command.changes_subscriptions() && paused_.contains(session.id())) {
    replay(session);
    return true;
  }
  const bool is_exec = command.id == commands::CommandId::kExec;
  const bool subscribes = is_exec ? session.transaction.subscribes : command.has(commands::kSubscribes);
  if (!subscribes && !(is_of_proxy && is_returning(session))) return false;
  if (is_ready_for(session)) {
    report_position(session);
    return false;
  }
  session.hold(Hold::kOutcome);
  awaiting_term_.push_back(session.id());
  return true;
}

// A leader with a full disk may be unable to commit an entry of its term. Keys that had expired before the term are
// freed first, because the previous leader may have sent their events to a subscriber that returns.
bool ProxiedSubscribers::is_ready_for(const Session& session) const {
  if (!group_.leading()) return true;
  if (state_.applied_term() != group_.raft()->term()) return !group_.takes_writes() && !state_.replaying();
  const bool frees_keys = group_.expires_actively() && !state_.store()->expiry_paused();
  if (!is_returning(session) || !events_.any_enabled() || !frees_keys) return true;
  const std::uint64_t next_expiry_ms = state_.store()->next_deadline(true);
  return next_expiry_ms == 0 || next_expiry_ms >= term_start_ms_;
}

void ProxiedSubscribers::report_position(Session& session, const MessagePosition& position) {
  if (session.proxy.cursor()->advance_to(position)) pushes_.send(session, protocol::encode_position(position));
}

void ProxiedSubscribers::report_position(Session& session) {
  const MessageCursor* const cursor = session.proxy.cursor();
  if (cursor != nullptr && cursor->state == CursorState::kLive) report_position(session, end_of_log());
}

void ProxiedSubscribers::report_positions() {
  const bool has_turned_over = backlog_.added_bytes() > reported_bytes_ + backlog_.limit() / kReportsPerBacklog;
  if (reported_ == end_of_log() || (now_.monotonic_us < next_report_us_ && !has_turned_over)) return;
  reported_ = end_of_log();
  reported_bytes_ = backlog_.added_bytes();
  next_report_us_ = now_.monotonic_us + kPositionInterval_us;
  for (const auto& [id, session] : sessions_.linked()) {
    if (session->subscribed()) report_position(*session);
  }
}

// ---- Catching up

void ProxiedSubscribers::set_position(Session& session, const protocol::SetPosition& request) {
  MessageCursor& cursor = session.proxy.link->cursor.emplace(MessageCursor{CursorState::kBehind, request.progress});
  if (cursor.sent.position.index == 0) cursor.subscribed_at_ms = excess(group_.clock_ms(), request.subscribed_ms);
  if (planted::is(planted::Bug::kMessageRepeated)) cursor.sent.copies = 0;
  if (planted::is(planted::Bug::kMessageSkipped)) cursor.advance_to(end_of_log());
}

// A client may rely on a SUBSCRIBE whose confirmation it has not awaited, as Celery does. One that has waited for a
// leader therefore takes effect before the messages that were logged meanwhile.
void ProxiedSubscribers::replay(Session& session, const protocol::ReplayMessages& request) {
  MessageCursor* const cursor = session.proxy.cursor();
  if (cursor == nullptr) return;
  paused_.erase(session.id());
  if (cursor->sent.position.index == 0) {
    // A subscription that is not confirmed yet may begin later.
    if (!request.changes_waited_ms && !backlog_.reaches_time(cursor->subscribed_at_ms)) return close(session);
    report_position(session, backlog_.first_since(cursor->subscribed_at_ms));
  }
  if (request.changes_waited_ms) {
    cursor->pause_at = backlog_.first_since(excess(group_.clock_ms() + 1, *request.changes_waited_ms));
  }
  cursor->state = CursorState::kBehind;
  session.hold(Hold::kOutcome);
  behind_.insert(session.id());
}

void ProxiedSubscribers::messages_skipped() {
  for (const auto& [id, session] : sessions_.linked()) {
    const MessageCursor* const cursor = session->proxy.cursor();
    if (session->subscribed() && cursor != nullptr && cursor->state == CursorState::kLive) replay(*session);
  }
}

// Returns the subscribers that can take messages now, and closes those that the backlog does not reach.
std::vector<Session*> ProxiedSubscribers::begin_replay() {
  std::vector<Session*> replaying;
  std::erase_if(behind_, [&](SessionId id) {
    Session* const session = sessions_.find(id);
    if (session == nullptr || session->closing) return true;
    MessageCursor& cursor = *session->proxy.cursor();
    if (!backlog_.reaches(cursor.sent.position)) {
      close(*session);
    } else if (session->unsent() <= PubSub::kReplayUnsentMax / 2) {
      cursor.state = CursorState::kReplaying;
      cursor.offered = 0;
      replaying.push_back(session);
    }
    return false;
  });
  return replaying;
}

// One pass over the backlog serves all subscribers, because after a failover they all lack the same messages.
void ProxiedSubscribers::catch_up() {
  const std::vector<Session*> replaying = begin_replay();
  if (replaying.empty()) return;
  const auto position_of = [](const Session* session) { return session->proxy.cursor()->sent.position; };
  const Slice slice(host_);
  std::optional<MessagePosition> unread;
  bool is_over = false;
  backlog_.read(position_of(std::ranges::min(replaying, {}, position_of)), [&](const LoggedMessage& message) {
    if (is_over) unread = message.position;
    if (is_over) return false;
    pubsub_.replay(message);
    is_over = slice.over();
    return true;
  });
  for (Session* const session : replaying) {
    MessageCursor& cursor = *session->proxy.cursor();
    if (cursor.state != CursorState::kReplaying) continue;
    if (!unread || (cursor.pause_at && *unread >= *cursor.pause_at)) {
      end_replay(*session);
      continue;
    }
    cursor.advance_to(*unread);
    cursor.state = CursorState::kBehind;
    replay_is_unfinished_ = true;
  }
}

void ProxiedSubscribers::end_replay(Session& session) {
  MessageCursor& cursor = *session.proxy.cursor();
  const std::optional<MessagePosition> pause_at = std::exchange(cursor.pause_at, std::nullopt);
  cursor.state = pause_at ? CursorState::kBehind : CursorState::kLive;
  if (pause_at) paused_[session.id()] = now_.monotonic_us + kReplayPause_us;
  report_position(session, pause_at.value_or(end_of_log()));
  behind_.erase(session.id());
  ready_.resume(session, Hold::kOutcome);
}

void ProxiedSubscribers::end_pauses() {
  for (auto next = paused_.begin(); next != paused_.end();) {
    const auto [id, end_us] = *next++;
    if (now_.monotonic_us < end_us) continue;
    paused_.erase(id);
    if (Session* const session = sessions_.find(id)) replay(*session);
  }
}

void ProxiedSubscribers::close(Session& session) {
  host_.log(LogLevel::kWarning,
            fmt::format("Closing subscriber id={} addr={}: it lacks messages that this node's pub/sub backlog of {} KB "
                        "does not have (pubsub-backlog-size)",
                        session.client_id(), session.address().peer, backlog_.limit() >> 10));
  pushes_.send(session, protocol::encode_note(protocol::note::Missed{}));
  closer_.kill(session);
}

// The subscribers move to the next leader, so this node's backlog decides nothing about them. If no leader is known,
// the proxies must search for one, because only then do they answer the clients' requests with an error.
void ProxiedSubscribers::send_away() {
  for (const SessionId id : std::exchange(behind_, {})) {
    Session* const session = sessions_.find(id);
    if (session != nullptr && !group_.leader_known())
      pushes_.send(*session, protocol::encode_note(protocol::note::Moved{}));
  }
}

void ProxiedSubscribers::turn() {
  std::erase_if(awaiting_term_, [this](SessionId id) {
    Session* const session = sessions_.find(id);
    if (session != nullptr && !is_ready_for(*session)) return false;
    if (session != nullptr) ready_.resume(*session, Hold::kOutcome);
    return true;
  });
  end_pauses();
  replay_is_unfinished_ = false;
  if (!behind_.empty() && !group_.leading()) send_away();
  if (!behind_.empty()) catch_up();
  if (pubsub_.any()) report_positions();
}

}  // namespace redraft::replica
