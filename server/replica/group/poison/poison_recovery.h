#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/apply_record.h"
#include "server/replica/group/poison/halt_report.h"
#include "server/replica/group/poison/poison_reads.h"
#include "server/replica/group/poison/skip_decisions.h"
#include "server/replica/group/replicated_log.h"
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
//
// A node that has discarded a diverged state is halted too, until it has a member's snapshot, because a replay of the
// log may diverge in the same way (docs/internals/decisions/0009-audit.md).
class PoisonRecovery {
 public:
  // All four arguments must outlive this object.
  PoisonRecovery(Host& host, Peers& peers, StateMachine& state, ReplicatedLog& log)
      : host_(host), peers_(peers), state_(state), log_(log) {}

  // Reports the previous process's crash, if any, and halts after repeated crashes. Call it once the state is loaded,
  // before Raft starts. `diverged` is true if this start has discarded a diverged state.
  void start(const raft::Restored& restored, bool diverged, Time now);

  // ---- What Raft receives and sends
  void received(const raft::AppendEntries& append);
  void proposed(const raft::Entry& entry) { decisions_.entry_seen(entry); }
  void sent(raft::NodeId to, const raft::AppendEntries& append);

  // ---- Applying
  // `admits` returns true if the next committed entry may be applied now. `skips_in` lists its commands to skip.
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
  void reads_from(std::uint64_t node, std::string_view bytes);
  // Called when a member begins to send the snapshot of that entry. Returns true if it may replace the state now.
  [[nodiscard]] bool accepts_snapshot(raft::LogIndex index, raft::Term term);

  // ---- Reads
  [[nodiscard]] PoisonReads& reads() { return reads_; }
  // Makes all members try the refused reads and their suspended indexes again.
  void allow_reads();

  struct Actions {
    std::optional<SkipDecision> propose;  // the leader must propose this decision to skip a command
    std::uint64_t fetch_from = 0;         // ask this member for a snapshot that includes `halted_at().index`
    std::uint64_t transfer_to = 0;        // transfer the leadership to this member
  };
  // Returns what the group must do next. Call it once per event loop iteration.
  [[nodiscard]] Actions turn(Time now);

  [[nodiscard]] bool halted() const { return halted_at_.index != 0; }
  // Returns true if the state may have diverged. It must then be neither compared with the others' nor sent to them.
  [[nodiscard]] bool distrusts_state() const { return record().needs_snapshot(); }
  [[nodiscard]] CommandPlace halted_at() const { return halted_at_; }
  // Returns true if `node` is reachable and has applied the entry before which this node is halted.
  [[nodiscard]] bool has_passed(std::uint64_t node) const;
  [[nodiscard]] local::PoisonView view() const;
  // Returns a sentence that tells the operator why this node is halted. It contains no keys or values.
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
  [[nodiscard]] bool is_committed_part(const raft::Entry& entry, std::uint64_t position) const;
  [[nodiscard]] bool halted_by_crash() const { return halted() && diverged_at_ == 0 && !halted_for_snapshot_; }
  [[nodiscard]] bool lacks_memory() const { return needed_memory() != 0; }
  [[nodiscard]] std::uint64_t needed_memory() const;
  [[nodiscard]] std::string explain_shortage() const;
  void report_shortage();
  void update_halt();
  void send_reads();
  void forget_obsolete_crash();
  [[nodiscard]] HaltReport own_report() const;
  void send_reports(Time now);
  [[nodiscard]] std::vector<std::uint64_t> members_past_halt() const;
  [[nodiscard]] local::HaltWait assess();
  [[nodiscard]] local::HaltWait assess_reports(const raft::Entry& entry);
  [[nodiscard]] std::optional<SkipDecision> decide() const;
  void plan_fetch(Time now, Actions& actions);

  Host& host_;
  Peers& peers_;
  StateMachine& state_;
  ReplicatedLog& log_;
  PoisonReads reads_{host_, state_.record().reads()};
  SkipDecisions decisions_;
  std::map<std::uint64_t, HaltReport> reports_;  // each peer's newest report, by node id

  CommandPlace halted_at_;  // the command before which this node is halted; index 0 if it is not halted
  // The index of an entry that decides to skip a command that this node has already applied; 0 if there is none.
  std::uint64_t diverged_at_ = 0;
  // While `distrusts_state`, the snapshot must include this entry: the first commit index that a leader has sent to
  // this process, or 0 before that.
  std::uint64_t snapshot_needed_at_ = 0;
  bool halted_for_snapshot_ = false;  // `distrusts_state` is the reason for `halted_at_`
  raft::LogIndex offered_index_;      // of the last snapshot that a member has begun to send
  bool entry_checked_ = false;        // the halted entry was checked for a command at the position of the crash
  local::HaltWait waits_for_ = local::HaltWait::kNothing;
  std::uint64_t awaited_member_ = 0;  // the member that HaltWait::kMembers waits for
  bool all_members_agree_ = false;    // the reports show that no member can have completed the crashing command
  CommandPlace confirmed_;            // the command that an operator has asked this node to skip
  std::string reported_;              // the encoded halt report that was last sent to the peers
  bool was_busy_ = false;             // the previous `turn` call had a crash or a skip decision to handle
  std::uint64_t report_again_us_ = 0;
  std::uint64_t fetch_again_us_ = 0;
  std::uint64_t fetches_ = 0;
};

}  // namespace redraft::replica
