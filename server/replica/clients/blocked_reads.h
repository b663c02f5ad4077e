#pragma once

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/read_waits.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/reply_order.h"

namespace redraft::replica {

// Ends the waits of XREAD BLOCK, a read that blocks on its own node without a log entry (redis-semantics, "Blocking").
// The read ran after its barrier and found nothing. Each later entry was committed after the request arrived, so the
// state after any of them may answer it. The read stays at the front of its session, and runs again when one of its
// streams changes.
class BlockedReads {
 public:
  BlockedReads(const ClientServices& services, ReadWaits& read_waits, Redirects& redirects, ReplyOrder& reply_order);

  // Runs the reads whose streams have changed.
  void wake();
  // Answers the reads whose timeout has passed.
  void time_out();
  // Handles CLIENT UNBLOCK. Returns false if the session is not blocked in a read.
  [[nodiscard]] bool unblock(Session& session, bool with_error);
  // Called when the leader has changed or the state was replaced. Each read is redirected, or runs again if this node
  // still serves it.
  void restart();

 private:
  void finish(Session& session, bool with_error);

  Group& group_;
  StateMachine& state_;
  const Time& now_;
  Sessions& sessions_;
  ClientOutput& output_;
  ReadWaits& read_waits_;
  Redirects& redirects_;
  ReplyOrder& reply_order_;
};

}  // namespace redraft::replica
