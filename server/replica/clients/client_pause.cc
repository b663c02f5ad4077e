#include "server/replica/clients/client_pause.h"

#include <algorithm>
#include <utility>

#include "server/commands/scripts.h"

namespace redraft::replica {

ClientPause::ClientPause(const ClientServices& services, ReadyQueue& ready)
    : ClientComponent(services), ready_(ready) {}

void ClientPause::pause(local::PauseMode mode, std::uint64_t until_monotonic_ms) {
  // When two pauses overlap, the stricter mode and the later end time apply (redis.io/commands/client-pause).
  mode_ = std::max(mode_, mode);
  until_ms_ = std::max(until_ms_, until_monotonic_ms);
  group_.pause_writes(true);
}

void ClientPause::unpause() {
  mode_ = local::PauseMode::kNone;
  until_ms_ = 0;
  group_.pause_writes(false);
  for (const SessionId id : std::exchange(held_, {})) ready_.resume(*sessions_.find(id), Hold::kClientPause);
}

void ClientPause::end_if_due() {
  if (mode_ != local::PauseMode::kNone && now_.monotonic_us / 1000 >= until_ms_) unpause();
}

bool ClientPause::applies_to(const Session& session, const commands::Command& command) const {
  if (command.id == commands::CommandId::kClientUnpause) return false;
  if (command.id == commands::CommandId::kClientProxied) return false;
  // The HTTP port must be able to report the pause, and /livez must not fail because of it.
  const bool monitors =
      session.address().own_process && command.where == commands::Where::kLocal && !session.transaction.open;
  if (mode_ == local::PauseMode::kAll) return !monitors;
  if (command.id == commands::CommandId::kExec) return session.transaction.writes || session.transaction.scripts;
  if (commands::is_script_call(command) && state_.store() != nullptr) {
    return commands::script_path(command, session.parser.arguments(), *state_.store(), state_.scripts()) !=
           commands::ScriptPath::kRead;
  }
  return command.is(commands::kWrite) || command.where == commands::Where::kForward ||
         command.id == commands::CommandId::kPfcount;
}

}  // namespace redraft::replica
