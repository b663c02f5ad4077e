#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/refusals.h"

namespace redraft::replica {

// Keeps a group from answering for a cluster that it is not. A fenced group, and a node that waits for its cluster,
// refuse all commands for data. A new leader does not know its place in the cluster until it has applied its log, so a
// request whose meaning depends on that place waits, and is then dispatched again. Commands with keys are checked where
// they run, and wait only while the group may have been replaced.
class IdentityGate : private ClientComponent {
 public:
  IdentityGate(const ClientServices& services, ReadyQueue& ready, Refusals& refusals, Closer& closer);

  // Returns true if `admit` would let every request pass.
  [[nodiscard]] bool is_open() const { return open_; }
  // Returns nothing if the request may be dispatched, and otherwise whether it is consumed.
  [[nodiscard]] std::optional<bool> admit(Session& session, const commands::Command& command,
                                          std::span<const std::string_view> arguments);

  void term_began() { open_ = false; }
  // Resumes the sessions whose wait is over. Call it in each event loop iteration.
  void turn();
  [[nodiscard]] bool work_is_left() const { return !waiting_.empty() && !must_wait(); }

 private:
  [[nodiscard]] bool knows_its_place() const;
  [[nodiscard]] bool must_wait() const;
  [[nodiscard]] bool refuse(Session& session, const commands::Command& command, std::string_view why);

  const Fence& fence_;
  const Bootstrap& bootstrap_;
  ReadyQueue& ready_;
  Refusals& refusals_;
  Closer& closer_;
  bool open_ = false;
  bool was_fenced_ = false;
  std::vector<SessionId> waiting_;
};

}  // namespace redraft::replica
