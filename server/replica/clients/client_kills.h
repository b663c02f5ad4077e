#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/own_changes.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/users.h"
#include "server/replica/local/actions.h"
#include "server/replica/state/revocations.h"

namespace redraft::replica {

// Carries a CLIENT KILL to the clients that its own node cannot close: those on other nodes, and proxied ones that are
// between two leaders (docs/internals/decisions/0042-revocations.md).
class ClientKills : private ClientComponent {
 public:
  ClientKills(const ClientServices& services, OwnChanges& own_changes, Users& users, Closer& closer, ReadyQueue& ready);

  [[nodiscard]] static ClientLogin login_of(const Session& session, std::string_view user) {
    return {user, session.client_id(), session.address().peer};
  }

  // Returns false if no login can depend on the kill, because anybody may log in as its users.
  [[nodiscard]] bool concerns_logins(const KillScope& scope) const;
  // Logs the kill. If it has a reply, the caller gets that once all shards have applied it.
  void revoke(Session& caller, local::Kill kill);
  // Judges a client that has been away since the kill with this number. Kills that are not logged yet count too.
  [[nodiscard]] KillVerdict judge(const ClientLogin& login, std::uint64_t number) const;
  [[nodiscard]] const Revocations& applied() const { return applied_; }

  // Call it when the store's settings may have changed. Returns true if there is a new kill.
  [[nodiscard]] bool adopt();
  void turn();
  [[nodiscard]] bool work_is_left() const { return has_news_; }

 private:
  struct Unlogged {
    local::Kill kill;
    SessionId caller = kNoSession;
    bool silent = false;
    std::uint64_t until_us = 0;
    std::uint64_t term = 0;  // of the last attempt to log it
    std::uint64_t resend_us = 0;
    bool is_applied = false;
  };

  void send(std::uint64_t id, Unlogged& unlogged);
  void answer(const Unlogged& unlogged);

  OwnChanges& own_changes_;
  Users& users_;
  Closer& closer_;
  ReadyQueue& ready_;
  Revocations applied_;
  std::map<std::uint64_t, Unlogged> unlogged_;
  std::uint64_t last_id_ = 0;
  bool has_news_ = false;  // `turn` has a kill to send or to answer
};

}  // namespace redraft::replica
