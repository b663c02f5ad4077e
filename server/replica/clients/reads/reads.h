#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "server/commands/waiters.h"
#include "server/replica/clients/blocking/read_waits.h"
#include "server/replica/clients/client_budget.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/cross_shard/shard_gate.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/proxy/proxied_clients.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/running_command.h"
#include "server/replica/clients/search/searches.h"
#include "server/replica/clients/users.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/clients/writes/migrations.h"
#include "server/replica/clients/writes/watched_keys.h"
#include "server/replica/clients/writes/writes.h"
#include "server/replica/state/once.h"
#include "server/replica/subscribers/monitors.h"
#include "server/replica/subscribers/pushes.h"

namespace redraft::replica {

// Assigns a barrier to each read (ReadIndex, thesis 6.4, or a lease, 6.4.1), and runs the read once that barrier has
// passed (architecture, "The life of a GET").
class Reads : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  // `drain` answers a session's pending requests that are ready. A stale read is ready at once.
  Reads(const ClientServices& services, RunningCommand& running, Users& users, Pushes& pushes, Monitors& monitors,
        Events& events, ProxiedClients& proxied, ReadWaits& read_waits, Migrations& migrations, Closer& closer,
        Redirects& redirects, WatchedKeys& watched_keys, Idempotency& idempotency, Writes& writes, ShardGate& gate,
        Searches& searches, ClientBudget& budget, std::function<void(Session&)> drain);

  // Makes the read the session's newest pending request. `tries` is true for a script that may turn out to write.
  // With `awaits_entry` the read's barrier is the open batch, which requires that no other request is pending.
  void add(Session& session, const commands::Command& command, Arguments arguments, bool tries = false,
           bool awaits_entry = false);
  // Like `add`, for a read of a run.
  void add_simple(Session& session, const commands::Command& command, Arguments arguments);
  // Runs the simple reads at the front of the session that share the barrier of the first, which must have passed, and
  // removes those that it has answered. Returns their number, or nothing if the first request needs `run`.
  [[nodiscard]] std::optional<std::size_t> run_simple(Session& session);
  // Runs the session's oldest pending request, a read, and writes its reply. Returns false if the request stays
  // pending, because it waits for a stream, for the target of MIGRATE or for another read barrier, or has become a
  // write.
  [[nodiscard]] bool run(Session& session);
  // Prefetches the keys of the pending reads of the first few sessions. Returns the number of sessions covered.
  std::size_t prefetch(std::span<const SessionId> sessions);
  // Returns true if the read cannot run although it has passed its barrier.
  [[nodiscard]] bool must_wait(Session& session, Pending& head);

 private:
  void place(Session& session, Pending& read);
  [[nodiscard]] std::vector<std::string_view>& nested_arguments();
  [[nodiscard]] commands::Context begin_execution(Session& session, const Pending& head, Random& random);
  [[nodiscard]] bool lack_memory(Session& session, resp::Writer::Deferred start, std::uint64_t working_bytes);
  [[nodiscard]] bool call_handler(Session& session, const Pending& head, commands::Context& context);
  void wait_again(Session& session, Pending& head, bool needs_clock);
  void count_keyspace_lookups();
  bool repeat_barrier(Session& session, Pending& head);
  bool run_search(Session& session, Pending& head);
  bool refuse_if_denied(Session& session, const Pending& head, Arguments arguments);
  void begin_lazy_expiry(const commands::Command& command);
  bool execute(Session& session, Pending& head, Arguments arguments, const Once& once);
  [[nodiscard]] bool still_leads(const Pending& read) const;
  void block(Session& session, Pending& head, commands::ReadWait wait);

  RunningCommand& running_;
  Users& users_;
  Pushes& pushes_;
  Monitors& monitors_;
  Events& events_;
  ProxiedClients& proxied_;
  ReadWaits& read_waits_;
  Migrations& migrations_;
  Closer& closer_;
  Redirects& redirects_;
  WatchedKeys& watched_keys_;
  Idempotency& idempotency_;
  Writes& writes_;
  ShardGate& gate_;
  Searches& searches_;
  ClientBudget& budget_;
  std::function<void(Session&)> drain_;

  std::vector<std::string_view> lookahead_arguments_;
  std::deque<std::vector<std::string_view>> read_commands_;  // the decoded arguments at each nesting depth
  std::size_t read_depth_ = 0;
};

}  // namespace redraft::replica
