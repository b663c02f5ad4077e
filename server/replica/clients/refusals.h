#pragma once

#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/clients/writes/watched_keys.h"

namespace redraft::replica {

// Answers requests that may not run, and applies the consequences to the session's transaction and idempotency key. The
// functions that return a bool always return true, which tells the dispatcher that the request is consumed.
class Refusals : private ClientComponent {
 public:
  Refusals(const ClientServices& services, WatchedKeys& watched_keys, Idempotency& idempotency);

  // Replies with the error `why` and counts the command as rejected. `command` is null for an unknown command.
  bool refuse(Session& session, const commands::Command* command, std::string_view why);
  // Refuses a write because the log accepts none: the disk is full, or a quorum's disks have stalled.
  bool refuse_write(Session& session, const commands::Command& command);
  // Replies with `error`, unless the session's idempotency key shows that an earlier attempt has run or may still run.
  void answer_error(Session& session, const commands::Command& command, std::string_view error);
  // Returns the error of `refuse_write`.
  [[nodiscard]] std::string_view disk_error() const;

 private:
  bool refuse_exec(Session& session, const commands::Command& command, std::string_view why);

  WatchedKeys& watched_keys_;
  Idempotency& idempotency_;
};

}  // namespace redraft::replica
