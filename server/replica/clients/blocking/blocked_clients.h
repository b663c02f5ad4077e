#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "resp/writer.h"
#include "server/commands/context.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxy/proxied_clients.h"
#include "server/replica/clients/reads/reply_order.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/writes/proposer.h"
#include "server/replica/session.h"

namespace redraft::replica {

// The clients of this node that are blocked in a pop such as BLPOP (redis-semantics, "Blocking"). Which clients wait
// for which keys is replicated state (commands/waiters.h), so a wait is ended through the log. This class delivers the
// replies, logs the timeouts, and handles the end of a term.
class BlockedClients : private ClientComponent {
 public:
  BlockedClients(const ClientServices& services, ProxiedClients& proxied, Redirects& redirects, Proposer& proposer,
                 ReplyOrder& reply_order);

  // Registers a blocked client. Called when the session's oldest pending write was applied and has blocked. A timeout
  // of 0 means that the client waits forever.
  void begin(Session& session, std::uint64_t timeout_ms);
  // Returns the writer for the reply to a blocked command, or null if its client is not blocked on this node. Call
  // `finish_served` when the entry's command has run.
  [[nodiscard]] resp::Writer* serve(const commands::Origin& origin);
  void finish_served() {
    if (!served_.empty()) end_served();
  }

  // Handles CLIENT UNBLOCK. Returns false if the session has no blocking command in the log.
  [[nodiscard]] bool unblock(const Session& session, bool with_error);
  // Returns true if the session's blocking command was withdrawn through the log, and so has popped nothing.
  [[nodiscard]] bool is_withdrawn(const Session& session) {
    return session.awaits_write() && session.pending.front().blocked && waiter_of(session) == nullptr;
  }
  // Stops tracking the session and withdraws its blocking command. Must be called before the session is destroyed.
  void remove(Session& session);

  // Proposes an unblock command for each blocked client whose timeout has passed. Call it in each event loop iteration.
  void time_out();
  // Returns true once after each step-down, when Group::kDoubtAfter_us has passed and this node is still not the
  // leader. The caller then answers the clients that are still blocked with -INDOUBT.
  [[nodiscard]] bool doubt_is_due();
  // Answers -INDOUBT to all blocked clients, because an entry that this node has not seen, such as an LPUSH, may have
  // served them.
  void end_in_doubt();
  // Called when the first entry of a new term has removed all blocked clients from the replicated state, which proves
  // that they popped nothing. Each client blocks again if this node is the leader, and is redirected otherwise.
  void restart();

 private:
  struct Served {
    Session* session;
    std::size_t begin;  // the offset at which the reply starts in the session's output
  };
  void end_served();
  void end(const Served& served);
  void answered(Session& session, std::uint64_t index);
  [[nodiscard]] const store::Waiter* waiter_of(const Session& session);
  void wake_claimers();

  ProxiedClients& proxied_;
  Redirects& redirects_;
  Proposer& proposer_;
  ReplyOrder& reply_order_;
  std::set<std::uint64_t> waiting_;  // the ids of the blocked sessions
  // The blocked sessions that have a timeout, as pairs of the time at which it passes and the session id.
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_end_;
  // The sessions that are blocked in XREADGROUP with CLAIM, by the time at which their streams are next checked for
  // idle entries. A session that is no longer blocked is dropped at that time.
  std::set<std::pair<std::uint64_t, std::uint64_t>> claimers_;
  std::set<std::uint64_t> claimer_ids_;
  // The time of the last step-down for which `doubt_is_due` returned true.
  std::uint64_t doubted_us_ = 0;
  // The blocked clients that the command being applied has served.
  std::vector<Served> served_;
};

}  // namespace redraft::replica
