#include <algorithm>
#include <utility>

#include "server/commands/scripts.h"
#include "server/replica/clients/clients.h"
#include "server/replica/slice.h"

// Holds and resumes sessions whose next request has to wait: because of backpressure, for a leader, for the end of
// CLIENT PAUSE, or just for the next event loop iteration.

namespace redraft::replica {

bool Clients::wait_for_room(Session& session) {
  session.hold(Hold::kBackPressure);
  host_.pause_reading(session);
  back_pressured_.push_back(session.id());
  return false;
}

// Parks the session, unless its next request has waited long enough. The wait counts from the request's arrival, or
// from the loss of the leader if that was later, so the waits of a pipeline's requests do not add up.
bool Clients::wait_for_leader(Session& session) {
  const std::uint64_t end = session.bytes_in - session.input.size() + session.parser.consumed();
  const std::uint64_t lost_us = leader_lost_us_.value_or(now_.monotonic_us);
  const std::uint64_t since_us = std::max(session.arrivals.of_request(end), lost_us);
  const std::uint64_t until_us = since_us + std::uint64_t{settings_.values().leaderless_wait_ms} * 1000;
  if (now_.monotonic_us >= until_us) {
    session.arrivals.refused(session.input.size(), now_.monotonic_us);
    return false;
  }
  session.hold(Hold::kNoLeader);
  parked_.emplace(until_us, session.id());
  return true;
}

void Clients::release_parked(bool leader_is_known) {
  if (leader_is_known) {
    leader_lost_us_.reset();
  } else if (!leader_lost_us_) {
    leader_lost_us_ = now_.monotonic_us;
  }
  while (!parked_.empty() && (leader_is_known || now_.monotonic_us >= parked_.begin()->first)) {
    Session* session = sessions_.find(parked_.begin()->second);
    parked_.erase(parked_.begin());
    if (session == nullptr || !session->held(Hold::kNoLeader)) continue;
    resume(*session, Hold::kNoLeader);
  }
}

void Clients::resume(Session& session, Hold hold) {
  session.release(hold);
  if (session.held()) return;
  resumed_.push_back(session.id());
}

void Clients::process_resumed() {
  release_awaiting_memory();
  release_back_pressured();
  const Slice slice(host_);
  for (std::size_t waiting = resumed_.size(); waiting > 0; --waiting) {
    Session* session = sessions_.find(resumed_.front());
    resumed_.pop_front();
    if (session != nullptr) process(*session);
    if (slice.over()) return;
  }
}

// Resumes the waiting sessions one at a time, until backpressure applies again.
void Clients::release_back_pressured() {
  const Slice slice(host_);
  while (!back_pressured_.empty() && (group_.room_for(0) || !group_.leading())) {
    Session* session = sessions_.find(back_pressured_.front());
    back_pressured_.pop_front();
    if (session == nullptr) continue;
    host_.resume_reading(*session);
    session->release(Hold::kBackPressure);
    process(*session);
    if (session->held(Hold::kBackPressure) || slice.over()) return;
  }
}

// ---- CLIENT PAUSE

void Clients::pause(local::PauseMode mode, std::uint64_t until_monotonic_ms) {
  // Of two overlapping pauses, the stricter mode and the later end apply (redis.io/commands/client-pause).
  pause_.mode = std::max(pause_.mode, mode);
  pause_.until_ms = std::max(pause_.until_ms, until_monotonic_ms);
  group_.pause_writes(true);
}

void Clients::unpause() {
  const Pause over = std::exchange(pause_, {});
  group_.pause_writes(false);
  for (const SessionId id : over.sessions) resume(*sessions_.find(id), Hold::kPaused);
}

void Clients::end_pause() {
  if (pause_.mode != local::PauseMode::kNone && now_.monotonic_us / 1000 >= pause_.until_ms) unpause();
}

bool Clients::paused(const Session& session, const commands::Command& command) const {
  if (pause_.mode == local::PauseMode::kNone || command.id == commands::CommandId::kClientUnpause) return false;
  if (command.id == commands::CommandId::kClientProxied) return false;
  // The HTTP port must be able to report the pause, and /livez must not fail because of it.
  const bool monitors =
      session.address().own_process && command.where == commands::Where::kLocal && !session.transaction.open;
  if (pause_.mode == local::PauseMode::kAll) return !monitors;
  if (command.id == commands::CommandId::kExec) return session.transaction.writes || session.transaction.scripts;
  if (commands::is_script_call(command) && state_.store() != nullptr) {
    return commands::script_path(command, session.parser.arguments(), *state_.store(), state_.scripts()) !=
           commands::ScriptPath::kRead;
  }
  return command.is(commands::kWrite) || command.where == commands::Where::kForward ||
         command.id == commands::CommandId::kPfcount;
}

}  // namespace redraft::replica
