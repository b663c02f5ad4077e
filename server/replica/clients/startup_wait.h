#pragma once

#include <cstdint>
#include <deque>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/config_sync.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/users.h"

namespace redraft::replica {

// Holds clients that connect before this node knows its ACL users (Hold::kNoUsers). Redis serves connection setup
// commands while it loads, and client libraries fail all their queued commands if a setup command is refused. So each
// connection is held instead, once, for at most leaderless-wait.
class StartupWait : private ClientComponent {
 public:
  StartupWait(const ClientServices& services, Users& users, ConfigSync& config_sync, ReadyQueue& ready);

  // Holds the session and returns true, unless it has waited before.
  [[nodiscard]] bool hold(Session& session);
  // Resumes all sessions if the users are known, and otherwise those that have waited long enough.
  void release();

 private:
  struct Waiting {
    std::uint64_t until_us;
    SessionId session;
  };

  Users& users_;
  ConfigSync& config_sync_;
  ReadyQueue& ready_;

  std::deque<Waiting> waiting_;  // the held sessions, oldest first
};

}  // namespace redraft::replica
