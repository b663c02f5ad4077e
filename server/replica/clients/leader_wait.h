#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/ready_queue.h"

namespace redraft::replica {

// Holds sessions whose next request needs a leader while none is known (Hold::kNoLeader), for at most leaderless-wait.
// A client that has half-closed its connection waits only for a moment: it may have gone, and its writes must not run
// after those that it makes later.
class LeaderWait : private ClientComponent {
 public:
  LeaderWait(const ClientServices& services, ReadyQueue& ready);

  // Records the arrival time of `size` bytes of input. Call it after the bytes were added to `session.input`, and
  // before they are counted in `session.traffic`.
  void input_arrived(Session& session, std::size_t size) {
    if (leader_lost_us_) {
      session.arrivals.received(session.traffic.bytes_in(), session.input.size() - size, now_.monotonic_us);
    }
  }
  // Holds the session and returns true, unless its next request has already waited leaderless-wait for a leader.
  [[nodiscard]] bool hold(Session& session);
  // Holds the session until a leader is known, or until that monotonic time.
  void hold_until(Session& session, std::uint64_t until_us);
  // Resumes all sessions if a leader is known, and otherwise those that have waited long enough. Call it in each event
  // loop iteration.
  void release(bool leader_is_known);
  // Returns the earliest monotonic time at which a held session stops waiting for a leader.
  [[nodiscard]] std::uint64_t next_step_us() const {
    return parked_.empty() ? ~std::uint64_t{0} : parked_.begin()->first;
  }

 private:
  void release_half_closed();

  ReadyQueue& ready_;

  std::multimap<std::uint64_t, SessionId> parked_;  // the held sessions, by the time at which they stop waiting
  std::uint64_t checked_us_ = 0;                    // when `release_half_closed` last ran
  std::optional<std::uint64_t> leader_lost_us_;     // since when this node has known no leader
};

}  // namespace redraft::replica
