#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "server/replica/clients/client_budget.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/waiting_clients.h"
#include "server/replica/clients/writes/proposer.h"
#include "server/replica/slice.h"

namespace redraft::replica {

// Decides whether a write fits under maxmemory and the DataLimit. A write that does not fit together with the writes in
// flight is held (Hold::kMemory) until those writes are applied and eviction has caught up. Held writes are then
// proposed in order of arrival, or refused if they still do not fit.
class MemoryAdmission : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  MemoryAdmission(const ClientServices& services, Refusals& refusals, Proposer& proposer, ClientBudget& budget);

  // Returns true if the command must be refused with -OOM because nothing more can be evicted.
  [[nodiscard]] bool out_of_memory(const Session& session, const commands::Command& command);
  // Returns the error for a write that no amount of eviction would make fit, and otherwise an empty string.
  [[nodiscard]] std::string_view size_error(const commands::MemoryDemand& demand, std::size_t encoded_bytes,
                                            bool is_transaction) const;
  // Decides whether the write is proposed, has to wait or is refused. Holds the session if the write has to wait, and
  // sends the error reply if it is refused.
  [[nodiscard]] Group::Admission admit(Session& session, const commands::Command& command, Arguments arguments,
                                       const commands::MemoryDemand& demand);
  // Like `admit`, for the memory that a write of `size` bytes and its reply take only for a while. It is reserved if
  // the write may be proposed.
  [[nodiscard]] Group::Admission admit_transient(Session& session, const commands::Command& command,
                                                 Arguments arguments, std::size_t size);
  [[nodiscard]] std::uint64_t estimate(const Session& session, const commands::Command& command,
                                       Arguments arguments) const;
  [[nodiscard]] bool any_waiting() const { return !waiting_.empty(); }

  // Calls `process` for the sessions that wait for memory, oldest first. A session returns to the front of the queue
  // until one of its commands has been dispatched, so that a large write is not starved.
  template <class Process>
  void release(Process process) {
    if (waiting_.empty()) return;
    const Slice slice(host_);
    do {
      if (Session* const session = waiting_.end_first_wait()) {
        const std::uint64_t dispatched = session->command_number;
        retried_ = {session->id(), dispatched + 1};
        process(*session);
        retried_ = {};
        if (session->held(Hold::kMemory) && session->command_number == dispatched) return;
      }
      has_progressed_ = true;
    } while (!waiting_.empty() && !slice.over());
  }
  // Returns true if a write has ended its wait since the last call.
  [[nodiscard]] bool take_progress() { return std::exchange(has_progressed_, false); }

 private:
  struct Request {
    SessionId session = kNoSession;
    std::uint64_t number = 0;
  };

  [[nodiscard]] std::uint64_t bytes_needed(const commands::MemoryDemand& demand, bool is_transaction) const;

  Refusals& refusals_;
  Proposer& proposer_;
  ClientBudget& budget_;

  WaitingClients<> waiting_;
  Request retried_;  // the write that `release` is trying again
  std::vector<std::string_view> read_arguments_;
  bool has_progressed_ = false;
};

}  // namespace redraft::replica
