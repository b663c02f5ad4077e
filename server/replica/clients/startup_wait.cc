#include "server/replica/clients/startup_wait.h"

#include <utility>

namespace redraft::replica {

StartupWait::StartupWait(const ClientServices& services, Users& users, ConfigSync& config_sync, ReadyQueue& ready)
    : ClientComponent(services), users_(users), config_sync_(config_sync), ready_(ready) {}

bool StartupWait::hold(Session& session) {
  if (std::exchange(session.login.waited_for_users, true)) return false;
  session.hold(Hold::kNoUsers);
  waiting_.push_back({now_.monotonic_us + std::uint64_t{settings_.values().leaderless_wait_ms} * 1000, session.id()});
  return true;
}

void StartupWait::release() {
  const bool ready = users_.known() && !config_sync_.has_changes();
  while (!waiting_.empty() && (ready || now_.monotonic_us >= waiting_.front().until_us)) {
    if (Session* session = sessions_.find(waiting_.front().session)) ready_.resume(*session, Hold::kNoUsers);
    waiting_.pop_front();
  }
}

}  // namespace redraft::replica
