#pragma once

#include <cstddef>
#include <deque>

#include "server/replica/clients/client_services.h"
#include "server/replica/slice.h"

namespace redraft::replica {

// The sessions that are no longer held and whose input has to be parsed again, in the order in which they became ready.
class ReadyQueue : private ClientComponent {
 public:
  explicit ReadyQueue(const ClientServices& services) : ClientComponent(services) {}

  // Releases one hold of the session, and queues the session if no other hold remains.
  void resume(Session& session, Hold hold) {
    session.release(hold);
    if (!session.held()) push(session);
  }
  void push(const Session& session) { ready_sessions_.push_back(session.id()); }
  [[nodiscard]] bool empty() const { return ready_sessions_.empty(); }

  // Calls `process` for the sessions that are queued now, until the time slice is over.
  template <class Process>
  void run(Process process) {
    const Slice slice(host_);
    for (std::size_t waiting = ready_sessions_.size(); waiting > 0; --waiting) {
      Session* session = sessions_.find(ready_sessions_.front());
      ready_sessions_.pop_front();
      if (session != nullptr) process(*session);
      if (slice.over()) return;
    }
  }

 private:
  std::deque<SessionId> ready_sessions_;
};

}  // namespace redraft::replica
