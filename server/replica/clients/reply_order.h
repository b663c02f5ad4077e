#pragma once

#include <cstdint>
#include <span>

#include "server/replica/clients/backpressure.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/read_runner.h"
#include "server/replica/clients/ready_queue.h"

namespace redraft::replica {

// Works through each session's pending requests from the front, so that a connection's replies are in the order of its
// requests (pitfall H1).
class ReplyOrder {
 public:
  ReplyOrder(const ClientServices& services, Closer& closer, ReadyQueue& ready, Backpressure& backpressure,
             ReadRunner& read_runner);

  // Runs the reads and writes the replies that are due at the front of the session.
  void drain(Session& session);
  // The same for each of these sessions that is still connected.
  void drain_all(std::span<const SessionId> sessions);
  // Answers all requests before the session's oldest write, which is about to be applied. The write was proposed after
  // them, so it is the barrier of the reads among them.
  void answer_before_write(Session& session);
  // Called after the reply to the session's oldest pending write was written. `index` is the log index at which the
  // session's newest applied write took effect.
  void answered_write(Session& session, std::uint64_t index);
  // Releases the holds of a write that is no longer in flight. `might_wait` is true for a blocking command.
  void settled_write(Session& session, bool might_wait);

  // Returns true if the session's first request is a cancelled read whose redirect has to wait for a later write of the
  // same pipeline. If that write commits, the read runs just before it; a proxy could no longer send it to the next
  // leader.
  [[nodiscard]] static bool read_awaits_write(const Session& session);

 private:
  Host& host_;
  Group& group_;
  Sessions& sessions_;
  ClientOutput& output_;
  Closer& closer_;
  ReadyQueue& ready_;
  Backpressure& backpressure_;
  ReadRunner& read_runner_;
};

}  // namespace redraft::replica
