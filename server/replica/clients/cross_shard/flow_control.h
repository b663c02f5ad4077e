#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "server/replica/clients/client_budget.h"
#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/writes/memory_admission.h"
#include "server/replica/shards/link/link_window.h"

namespace redraft::replica {

// Decides when a cross-shard request may begin an attempt or commit (docs/internals/shards.md, "Flow control"). The
// request first gets memory from the ClientBudget, and then, if it is large, a place in the LinkWindow. It waits for
// either without locks, and for memory without a place, so these waits cannot deadlock.
class FlowControl : private ClientComponent {
 public:
  using Admission = Group::Admission;
  using Arguments = std::span<const std::string_view>;

  // Counts the bytes that a request moves between the shards.
  struct Size {
    std::uint64_t request_bytes = 0;
    std::uint64_t value_bytes = 0;  // the stored values and the replies
  };

  FlowControl(const ClientServices& services, LinkWindow& window, ClientBudget& budget, MemoryAdmission& memory,
              ReadyQueue& ready, Refusals& refusals);

  [[nodiscard]] static std::uint64_t request_bytes(const Session& session, Arguments arguments);
  // Refuses the request and returns true if its copies would not fit even into an unused memory budget.
  [[nodiscard]] bool refuses(Session& session, const commands::Command& command, Arguments arguments);
  // Gets what the request needs for the size that is known so far, unless it has that already. Holds the session if the
  // request has to wait, and sends the error reply if it is refused.
  [[nodiscard]] Admission admit(Session& session, const commands::Command& command, Arguments arguments);

  // Returns the allowance of the session's next attempt, if this leader has so many cross-shard requests: the bytes
  // that it may fetch from a shard, and beyond which it is large.
  [[nodiscard]] std::uint64_t allowance(SessionId id, std::size_t requests) const;
  // Notes the size that an attempt with this plan and allowance has shown. Returns true if `admit` must follow.
  bool measured(Session& session, const CrossShardPlan& plan, Size size, std::uint64_t allowance);
  // If a large request locks one of the plan's keys, gives the session's request the same size, and returns true.
  [[nodiscard]] bool queue_with_rival(Session& session, const CrossShardPlan& plan);
  [[nodiscard]] bool is_large(SessionId id) const;

  // Takes back the request's memory and place. Its size stays known.
  void suspend(SessionId id);
  // Also forgets the size.
  void end(SessionId id);

 private:
  struct Flow {
    Size size;
    std::optional<std::uint64_t> reserved_bytes;
    std::optional<LinkWindow::Keys> keys;  // set if the request is large
  };

  [[nodiscard]] Admission reserve(Session& session, const commands::Command& command, Arguments arguments,
                                  std::uint64_t value_bytes);

  const MachineMemory& machine_;
  LinkWindow& window_;
  ClientBudget& budget_;
  MemoryAdmission& memory_;
  ReadyQueue& ready_;
  Refusals& refusals_;
  std::map<SessionId, Flow> flows_;  // most small requests need no entry
};

}  // namespace redraft::replica
