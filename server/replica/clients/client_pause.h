#pragma once

#include <cstdint>
#include <set>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/local/actions.h"

namespace redraft::replica {

// Implements CLIENT PAUSE. A pause holds the clients of this node (Hold::kClientPause), but never traffic between nodes
// (redis-semantics, "Node-local behaviour").
class ClientPause : private ClientComponent {
 public:
  ClientPause(const ClientServices& services, ReadyQueue& ready);

  void pause(local::PauseMode mode, std::uint64_t until_monotonic_ms);
  // Ends the pause and resumes its sessions.
  void unpause();
  void end_if_due();
  [[nodiscard]] local::PauseMode mode() const { return mode_; }
  [[nodiscard]] std::uint64_t until_ms() const { return until_ms_; }

  // Holds the session and returns true if the pause applies to the command that the session has just parsed.
  [[nodiscard]] bool hold(Session& session, const commands::Command& command) {
    if (mode_ == local::PauseMode::kNone || !applies_to(session, command)) return false;
    // The earlier requests are answered first, so that only this one is dropped if the client disconnects.
    session.hold(session.pending.empty() ? Hold::kClientPause : Hold::kOrder);
    if (session.pending.empty()) held_.insert(session.id());
    return true;
  }
  // Removes the session from the paused sessions. Must be called before the session is destroyed.
  void forget(const Session& session) { held_.erase(session.id()); }

 private:
  [[nodiscard]] bool applies_to(const Session& session, const commands::Command& command) const;

  ReadyQueue& ready_;

  local::PauseMode mode_ = local::PauseMode::kNone;
  std::uint64_t until_ms_ = 0;
  std::set<SessionId> held_;
};

}  // namespace redraft::replica
