#pragma once

#include "server/replica/clients/blocking/read_waits.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/reads/reply_order.h"
#include "server/replica/clients/redirects.h"

namespace redraft::replica {

// Unblocks the clients of XREAD BLOCK, which blocks on the client's node without a log entry (redis-semantics,
// "Blocking"). A blocked XREAD has passed its read barrier and found nothing. It stays the session's oldest pending
// request, and runs again when one of its streams changes. It needs no new barrier then, because every later entry was
// committed after the request arrived.
class BlockedReads : private ClientComponent {
 public:
  BlockedReads(const ClientServices& services, ReadWaits& read_waits, Redirects& redirects, ReplyOrder& reply_order);

  // Runs each blocked XREAD again if one of its streams has changed.
  void wake();
  // Answers the reads whose timeout has passed.
  void time_out();
  // Handles CLIENT UNBLOCK. Returns false if the session is not blocked in a read.
  [[nodiscard]] bool unblock(Session& session, bool with_error);
  // Called when the leader has changed or a snapshot has replaced the state. Each blocked XREAD runs again if this node
  // still serves the client's reads, and is redirected otherwise.
  void restart();

 private:
  void finish(Session& session, bool with_error);

  ReadWaits& read_waits_;
  Redirects& redirects_;
  ReplyOrder& reply_order_;
};

}  // namespace redraft::replica
