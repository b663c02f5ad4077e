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

// The clients of this node that are blocked in a pop such as BLPOP (redis-semantics, "Blocking"). Which clients wait
// for which keys is replicated state (commands/waiters.h), so a wait is ended through the log. This class delivers the
// replies, logs the timeouts, and handles the end of a term.
class BlockedClients {
 public:
  BlockedClients(const ClientServices& services, ProxiedClients& proxied, Redirects& redirects, Proposer& proposer,
                 ReplyOrder& reply_order);

  // Called when the write at the front of the session was applied and has blocked. A timeout of 0 means forever.
  void begin(Session& session, std::uint64_t timeout_ms);
  // Returns the writer for the reply to a blocked command, or null if its client is not blocked on this node. Call
  // `finish_served` when the entry's command has run.
  [[nodiscard]] resp::Writer* serve(const commands::Origin& origin);
  void finish_served();

  // Handles CLIENT UNBLOCK. Returns false if the session has no blocking command in the log.
  [[nodiscard]] bool unblock(const Session& session, bool with_error);
  // Must be called before the session is destroyed.
  void remove(Session& session);

  // Logs the unblocks of clients whose timeout has passed. Call it in each event loop iteration.
  void time_out();
  // Returns true once per step-down, if this node has learned nothing of the next term for a while. The caller then
  // ends the waits.
  [[nodiscard]] bool doubt_is_due();
  // Answers -INDOUBT to all blocked clients, because a push may have served them.
  void end_in_doubt();
  // Called when a new term's first entry has removed all waiters from the state, so their pops have not happened. Each
  // client blocks again if this node is the leader, and is redirected otherwise.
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
