#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/apply_record.h"
#include "server/replica/group/halt_report.h"
#include "server/replica/group/replicated_log.h"
#include "server/replica/group/skip_decisions.h"
#include "server/replica/host.h"
#include "server/replica/peers/peers.h"
#include "server/replica/poison_view.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Gets a node past a committed command that crashes it (docs/internals/decisions/0021-poison-commands.md).
//
// A node that has died twice in one command is halted: it takes part in Raft, applies the log only up to the entry
// before, and serves no data. It resumes with the snapshot of a member that has applied the entry, or when the cluster
// has committed a decision to skip the command. This class decides; the group carries out the `Actions`.
class PoisonRecovery {
 public:
  // All of them outlive this.
  PoisonRecovery(Host& host, Peers& peers, StateMachine& state, ReplicatedLog& log)
      : host_(host), peers_(peers), state_(state), log_(log) {}

  // Call it once the state is loaded, before Raft starts.
  void start(const raft::Restored& restored);

  // ---- What Raft receives and sends
  void received(const raft::AppendEntries& append);
  void proposed(const raft::Entry& entry) { decisions_.entry_seen(entry); }
  void sent(raft::NodeId to, const raft::AppendEntries& append);

  // ---- Applying
  // Whether the next committed entry may be applied now, and which of its commands must be skipped.
  [[nodiscard]] bool admits(const raft::Entry& entry);
  [[nodiscard]] std::vector<SkipDecision> skips_in(const raft::Entry& entry) const {
    return decisions_.empty() ? std::vector<SkipDecision>()
                              : decisions_.committed(entry.index.value, entry.index.value);
  }
  // Logs that the state machine has skipped a command, and has the command written to a file.
  void skipped(StateMachine::Effects::Skipped skipped);

  // ---- Peers
  void report_to(std::uint64_t node);
  void report_from(std::uint64_t node, std::string_view bytes);

  struct Actions {
    std::optional<SkipDecision> propose;  // as the leader
    std::uint64_t fetch_from = 0;         // ask this member for a snapshot that includes `halted_at().index`
    std::uint64_t transfer_to = 0;        // transfer the leadership to this member
  };
  // Call it once in each turn. `allowed_level` is the highest feature level that the settings allow.
  [[nodiscard]] Actions turn(Time now, std::uint32_t allowed_level);

  [[nodiscard]] bool halted() const { return halted_at_.index != 0; }
  [[nodiscard]] CommandPlace halted_at() const { return halted_at_; }
  // Whether that member is reachable and has applied the entry before which this node is halted.
  [[nodiscard]] bool has_passed(std::uint64_t node) const;
  [[nodiscard]] local::PoisonView view() const;
  // A sentence for the operator about the halt. It contains no keys or values.
  [[nodiscard]] std::string explain() const;

  // ---- The operator (CLUSTER POISON)
  // Describes the command before which this node is halted, and what skipping it would lose.
  [[nodiscard]] Result<std::string> describe_loss() const;
  // Asks the leader to skip the command in entry `index`, until `withdraw` is called or the command is skipped.
  [[nodiscard]] Status confirm(std::uint64_t index);
  void withdraw() { confirmed_ = {}; }
  [[nodiscard]] bool is_skipped(CommandPlace place) const {
    return decisions_.is_committed(place) || state_.skipped().contains(place);
  }

 private:
  [[nodiscard]] const raft::Raft& raft() const { return *log_.raft(); }
  [[nodiscard]] ApplyRecord& record() const { return state_.record(); }
  [[nodiscard]] const raft::Entry* halted_entry() const;
  [[nodiscard]] std::string_view halted_command() const;
  void update_halt();
  void forget_obsolete_crash();
  [[nodiscard]] HaltReport own_report() const;
  void send_reports(Time now);
  [[nodiscard]] std::vector<std::uint64_t> members_past_halt(std::uint32_t level_min) const;
  [[nodiscard]] local::HaltWait assess(std::uint32_t allowed_level);
  [[nodiscard]] local::HaltWait assess_reports(const raft::Entry& entry);
  [[nodiscard]] std::optional<SkipDecision> decide() const;
  void plan_fetch(Time now, Actions& actions);

  Host& host_;
  Peers& peers_;
  StateMachine& state_;
  ReplicatedLog& log_;
  SkipDecisions decisions_;
  std::map<std::uint64_t, HaltReport> reports_;  // the newest one of each peer

  CommandPlace halted_at_;  // index 0: not halted
  // Not 0: the entry at this index decides to skip a command that this node's state includes.
  std::uint64_t diverged_at_ = 0;
  bool entry_checked_ = false;  // the entry at `halted_at_` is known to have such a command
  local::HaltWait waits_for_ = local::HaltWait::kNothing;
  std::uint64_t awaited_member_ = 0;  // with HaltWait::kMembers
  bool all_members_agree_ = false;    // no member has completed the command, or can have
  bool operator_may_skip_ = false;    // the feature level allows it
  CommandPlace confirmed_;            // by the operator, at this node
  std::string reported_;              // what the peers were told last
  bool was_busy_ = false;             // the last turn had a crash or a decision to look after
  std::uint64_t report_again_us_ = 0;
  std::uint64_t fetch_again_us_ = 0;
  std::uint64_t fetches_ = 0;
};

}  // namespace redraft::replica
