#pragma once

#include <cstddef>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/waiting_clients.h"
#include "server/replica/slice.h"

namespace redraft::replica {

// Stops parsing a client's requests while the log pipeline is full (Hold::kBackpressure), or while the client does not
// read its replies (Hold::kSlowReader). See the architecture, "Backpressure".
class Backpressure : private ClientComponent {
 public:
  // A client's next request waits while more than this many bytes of its replies are unsent, regardless of the total
  // over all clients. A single reply may still be of any length.
  static constexpr std::size_t kUnsentMax = std::size_t{4} << 20;

  explicit Backpressure(const ClientServices& services);

  // Returns how many bytes of replies every client may leave unsent. They need no admission, so the amount is small
  // while the clients' budget is used up. Otherwise hundreds of pipelines would exceed the budget together.
  [[nodiscard]] static std::size_t unsent_allowance(const MachineMemory& machine) {
    return machine.free_budget() != 0 ? Session::kUnsentMin : Session::kUnsentMin / 4;
  }

  // Returns true while a write that needs memory has to wait, because the size of the data is not known yet.
  [[nodiscard]] bool awaits_replay() const {
    return group_.state().replaying() && !group_.has_replayed_log() && group_.machine_memory().known();
  }
  // Holds a session whose next write does not fit into the log pipeline, and stops reading its socket.
  void hold_for_log(Session& session) { waiting_.add(session); }
  // Holds the session and returns true if it has too many unsent replies. The host reports when it has sent those
  // replies, which ends the hold.
  [[nodiscard]] bool hold_slow_reader(Session& session);

  // Resumes the sessions that `hold_for_log` has held and calls `process` for each, until the log pipeline is full
  // again. A session that is resumed too early loses its place, which would reorder blocking pops.
  template <class Process>
  void release(Process process) {
    const Slice slice(host_);
    while (!waiting_.empty() && ((group_.room_for(0) && !awaits_replay()) || !group_.leading())) {
      Session* session = waiting_.end_first_wait();
      if (session == nullptr) continue;
      process(*session);
      if (session->held(Hold::kBackpressure) || slice.over()) return;
    }
  }

 private:
  WaitingClients<> waiting_;
};

}  // namespace redraft::replica
