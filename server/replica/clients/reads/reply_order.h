#pragma once

#include <cstdint>
#include <span>

#include "server/replica/clients/backpressure.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/ready_queue.h"

namespace redraft::replica {

// Works through each session's pending requests from the front, so that a connection's replies are in the order of its
// requests (pitfall H1).
class ReplyOrder : private ClientComponent {
 public:
  ReplyOrder(const ClientServices& services, Closer& closer, ReadyQueue& ready, Backpressure& backpressure,
             Reads& reads);

  // Answers the session's pending requests in order, until it reaches a write or a read that cannot run yet.
  void drain(Session& session);
  // Calls `drain` for each of these sessions that is still connected.
  void drain_all(std::span<const SessionId> sessions);
  // Serves the reads whose ReadIndex round or mark has passed, until the time slice is over.
  void serve_passed_rounds();
  // Called when leadership changes. Redirects the reads that wait for a ReadIndex round, in request order.
  void cancel_reads();
  // Answers all requests before the session's oldest write, which is about to be applied. The write was proposed after
  // those requests arrived, so its commit serves as the read barrier for any reads among them.
  void answer_before_write(Session& session);
  // Called after the reply to the session's oldest pending write was written. `index` is the log index at which the
  // session's newest applied write took effect.
  void answered_write(Session& session, std::uint64_t index) {
    const bool might_wait = session.pending.front().may_wait;
    session.pending.pop_front();
    session.writes.last_index = index;
    settled_write(session, might_wait);
    if (!session.awaits_write()) drain(session);
  }
  // Releases the holds of a write that is no longer in flight. `might_wait` is true for a blocking command.
  void settled_write(Session& session, bool might_wait) {
    --session.writes.pending;
    if (might_wait) ready_.resume(session, Hold::kBlocked);
    if (session.held(Hold::kFragments)) ready_.resume(session, Hold::kFragments);
  }

  // Returns true if the redirect of a proxied session's cancelled read must wait for the outcome of a later write in
  // the same pipeline. If that write commits, the read has to run on this node just before it, because on the next
  // leader the read would see the write.
  [[nodiscard]] static bool read_awaits_write(const Session& session);

 private:
  void pass_marked_reads();

  Closer& closer_;
  ReadyQueue& ready_;
  Backpressure& backpressure_;
  Reads& reads_;
};

}  // namespace redraft::replica
