#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "resp/writer.h"
#include "server/commands/context.h"
#include "server/commands/waiters.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proposer.h"
#include "server/replica/clients/proxied_clients.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/reply_order.h"
#include "server/replica/session.h"

namespace redraft::replica {

// Clients of this node that wait in a blocking pop. That they wait, and for what, is replicated state
// (commands/waiters.h); here is whose reply it is, when a wait ends by its time, and what becomes of it when the term
// does (redis-semantics, "Blocking"). What ends a wait goes through the log.
class BlockedClients {
 public:
  BlockedClients(const ClientServices& services, ProxiedClients& proxied, Redirects& redirects, Proposer& proposer,
                 ReplyOrder& reply_order);

  // The write at the session's front was applied and waits. `timeout_ms` 0: for ever.
  void begin(Session& session, std::uint64_t timeout_ms);
  // Where the reply to that waiting command goes; null if its client is not here any more or does not wait. Followed by
  // `finish_served` when the entry's command has run.
  [[nodiscard]] resp::Writer* serve(const commands::Origin& origin);
  void finish_served();

  // Handles CLIENT UNBLOCK. Returns false if the session has no blocking command in the log.
  [[nodiscard]] bool unblock(const Session& session, bool with_error);
  // Must be called before the session is destroyed.
  void remove(Session& session);

  // Each turn.
  void time_out();
  // Returns true once per step-down, if this node has learned nothing of the next term for a while. The caller then
  // ends the waits.
  [[nodiscard]] bool doubt_is_due();
  // Whether a push served a waiter is in doubt, a read certainly has not been answered.
  void end_in_doubt();
  // A new term's first entry released the waiters of earlier terms: those connected here either wait anew, on the same
  // node that leads again, or go to the new leader. Their pops certainly did not happen.
  void restart();

 private:
  struct Served {
    Session* session;
    std::size_t begin;  // of its reply in the session's output
  };
  void end(const Served& served);
  void answered(Session& session, std::uint64_t index);

  Group& group_;
  Host& host_;
  const Self& self_;
  const Time& now_;
  Sessions& sessions_;
  ClientOutput& output_;
  ProxiedClients& proxied_;
  Redirects& redirects_;
  Proposer& proposer_;
  ReplyOrder& reply_order_;
  std::set<std::uint64_t> waiting_;                           // sessions
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_end_;  // those whose time ends: when, and the session
  std::uint64_t doubted_us_ = 0;                              // the step-down whose waits were doubted
  std::vector<Served> served_;                                // answered inside the command being applied
};

}  // namespace redraft::replica
