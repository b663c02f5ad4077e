#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/replica/group/audit.h"
#include "server/replica/group/replicated_log.h"
#include "server/replica/host.h"
#include "server/replica/peers/peers.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Runs the audit on this node. The leader logs which part of the state to compare, every node reports its digest of
// that part at that entry, and the leader logs the collected digests. A node that disagrees with the majority stops
// serving and fetches the state from a peer (architecture, section 6; docs/internals/decisions/0009-audit.md).
class ConsistencyCheck {
 public:
  struct Command {
    commands::CommandId id;
    std::vector<std::string> words;
  };

  ConsistencyCheck(Host& host, const Settings& settings, Peers& peers, const StateMachine& state,
                   const ReplicatedLog& log)
      : host_(host), settings_(settings), peers_(peers), state_(state), log_(log) {}

  [[nodiscard]] Audit& audit() { return audit_; }
  // Returns the command that this leader has to log now, if any: the next range to compare, or the collected digests.
  [[nodiscard]] std::optional<Command> next_command(Time now);
  // `report_digest` and `apply_verdict` act on the digests and verdicts that applying an audit entry has produced.
  void report_digest(const StateMachine::Effects::Digest& found, bool is_leader, Time now);
  void apply_verdict(const StateMachine::Effects::Verdict& decided, Time now);

  // Marks the state as diverged, and asks the disk to record that. From now on this node applies nothing and serves no
  // clients; its log and vote stay valid. `why` is the first sentence of the warning.
  void mark_diverged(const std::string& why);
  void divergence_recorded() { diverged_durably_ = true; }
  [[nodiscard]] bool diverged() const { return diverged_; }
  [[nodiscard]] bool diverged_durably() const { return diverged_durably_; }

 private:
  Host& host_;
  const Settings& settings_;
  Peers& peers_;
  const StateMachine& state_;
  const ReplicatedLog& log_;
  Audit audit_;
  bool diverged_ = false;
  bool diverged_durably_ = false;
};

}  // namespace redraft::replica
