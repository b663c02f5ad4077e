#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <compare>
#include <cstdint>
#include <optional>
#include <utility>

#include "server/commands/command_id.h"
#include "server/replica/read_record.h"
#include "server/search/indexing_record.h"

namespace redraft::replica {

// Identifies one command in the Raft log: the index of its entry and its position in that entry, counted from 0.
struct CommandPlace {
  std::uint64_t index = 0;
  std::uint64_t position = 0;
  friend auto operator<=>(const CommandPlace&, const CommandPlace&) = default;
};

// Records which command this node is applying, in memory that outlives the process. The server keeps it in a shared
// file mapping (docs/internals/wal-format.md), so the next process knows where the last one died, even after SIGKILL.
//
// The record is never synced. The host must replace it with a new one after the machine has rebooted, and the record
// then treats everything that an earlier process could have applied as possibly answered.
//
// The class is trivially copyable. Only the event loop uses it, except that the fatal signal handler calls `running`
// and `note_fault`.
class ApplyRecord {
 public:
  // A node stops trying a command after it has died in that command this many times in a row.
  static constexpr std::uint64_t kCrashesMax = 2;

  // ---- The life of a process

  // Called at startup to count a crash, if the previous process died inside a command. A gap in the boot numbers means
  // that a process ran without the record (an older release, for example), so the record is reset.
  void begin_process(std::uint64_t incarnation, std::uint64_t boot) {
    if (version_ != kVersion || incarnation_ != incarnation || boot_ + 1 != boot) *this = ApplyRecord();
    const std::uint64_t step = step_;
    furthest_step_ = std::max(furthest_step_, step);
    // A search in a transaction indexes the keys that it finds changed. A crash there is not the transaction's fault.
    const bool was_indexing = indexing_.begin_process(stopped_cleanly_ != 0);
    // A read runs in the middle of an entry if the next command of its connection is applied. A crash is then not that
    // command's fault, and a crash in the indexer is not the fault of the search that has waited for it.
    if (was_indexing) reads_.running = {};
    const bool was_reading = reads_.begin_process();
    const bool lacked_memory = judge_memory(step);
    if (is_running(step) && !was_indexing && !was_reading) {
      crashes_ = step == crash_step_ || lacked_memory ? crashes_ + 1 : 1;
      crash_step_ = step;
      crash_command_ = command_;
    } else if (stopped_cleanly_ != 0) {
      // After a clean shutdown, the crashing command gets one more try: the operator may have installed a fix or added
      // memory.
      crashes_ = std::min(crashes_, kCrashesMax - 1);
      needs_snapshot_ = 0;  // the way out if no member is left that could send one
    }
    step_ = 0;
    stopped_cleanly_ = 0;
    incarnation_ = incarnation;
    std::atomic_signal_fence(std::memory_order_seq_cst);
    boot_ = boot;
  }
  void end_process() { stopped_cleanly_ = 1; }

  // Tells a new record the term that the node had at its start. Only the first call has an effect.
  void note_term_at_start(std::uint64_t term) {
    if (untracked_term_ == kUnknown) untracked_term_ = term;
  }
  // Notes the leader's commit index as an upper bound on what processes without this record applied in the same term.
  // The bound holds because a leader's commit index never falls.
  void note_leader_commit(std::uint64_t term, std::uint64_t commit_index) {
    if (term == untracked_term_ && untracked_index_ == kUnknown) untracked_index_ = commit_index;
  }

  // ---- Applying

  void begin_entry(std::uint64_t index) { step_ = index << kStepBits; }
  void begin_command() { advance(); }
  void name_command(commands::CommandId id) { command_ = id; }
  void end_command() { advance(); }
  // Records that the state includes the whole entry at `index`: it was applied, or an installed snapshot covers it.
  void end_entry(std::uint64_t index) { step_ = index << kStepBits | kEntryDone; }

  struct Command {
    CommandPlace place;
    commands::CommandId id = commands::CommandId::kNone;
  };
  [[nodiscard]] std::optional<Command> running() const {
    const std::uint64_t step = step_;
    return is_running(step) ? std::optional(Command{place_of(step), command_}) : std::nullopt;
  }

  // ---- Crashes

  // `crash` returns the command in which the node last died. `crashes` returns how many times in a row the node died in
  // that command, or 0 if no crash is on record.
  [[nodiscard]] Command crash() const { return {place_of(crash_step_), crash_command_}; }
  [[nodiscard]] std::uint64_t crashes() const { return crashes_; }
  void forget_crashes() { crashes_ = 0; }

  // Returns false only if no process of this node has ever completed the command at `place`. `term` is the term of the
  // command's entry.
  [[nodiscard]] bool may_have_completed(CommandPlace place, std::uint64_t term) const {
    const bool untracked = term < untracked_term_ || (term == untracked_term_ && place.index <= untracked_index_);
    const std::uint64_t step = step_;
    return untracked || std::max(furthest_step_, step) > (place.index << kStepBits | (2 * place.position + 1));
  }

  // ---- A lack of memory, which builds up over many commands, so that the last one is not to blame

  struct MemoryUse {
    std::uint64_t used = 0;
    std::uint64_t usable = 0;
  };
  // Notes the use between two entries.
  void note_memory(MemoryUse use) { memory_ = use; }
  // Notes that the process ends by a fault, and neither by a failed allocation nor by a signal from outside.
  void note_fault() { faulted_ = 1; }
  // Returns the last figures of the previous process if it has run out of memory, and otherwise zeros.
  [[nodiscard]] MemoryUse shortage() const { return shortage_; }
  void forget_shortage() { shortage_ = {}; }

  // ---- Divergence

  // True from the start that has discarded a diverged state until a peer's snapshot has replaced that state.
  [[nodiscard]] bool needs_snapshot() const { return needs_snapshot_ != 0; }
  void set_needs_snapshot(bool needs) { needs_snapshot_ = needs ? 1 : 0; }

  // ---- Reads

  [[nodiscard]] ReadRecord& reads() { return reads_; }

  // ---- Search indexes

  [[nodiscard]] search::IndexingRecord& indexing() { return indexing_; }
  // Notes that the indexes include everything that is applied.
  void note_indexes_complete() {
    if (step_ >= furthest_step_) indexing_.forget_single_crashes();
  }

  // ---- Replication. A set of nodes is a bit mask. Node ids may share a bit, which can only overstate the recipients.

  [[nodiscard]] static std::uint64_t bit_of(std::uint64_t node) { return std::uint64_t{1} << (node % kNodeSlots); }
  void note_sent(std::uint64_t node, std::uint64_t last_index) {
    std::uint64_t& sent = sent_index_[node % kNodeSlots];
    sent = std::max(sent, last_index);
  }
  // Returns a bit mask of the nodes to which this node may have sent the entry at `index`.
  [[nodiscard]] std::uint64_t recipients(std::uint64_t index) const {
    std::uint64_t nodes = 0;
    for (std::uint64_t slot = 0; slot < kNodeSlots; ++slot) nodes |= sent_index_[slot] >= index ? bit_of(slot) : 0;
    return nodes;
  }

 private:
  static constexpr std::uint64_t kVersion = 5;  // a node that an older release has halted tries again
  static constexpr std::uint64_t kUnknown = ~std::uint64_t{0};
  static constexpr std::uint64_t kNodeSlots = 64;
  // A step is a position in applying the log, packed into one word so that a kill cannot tear it. The high bits hold
  // the entry's index. The low bits hold a counter that rises at the beginning and at the end of each command. An entry
  // of 1 MiB holds at most 2^17 commands.
  static constexpr std::uint64_t kStepBits = 20;
  static constexpr std::uint64_t kCounterMask = (std::uint64_t{1} << kStepBits) - 1;
  static constexpr std::uint64_t kEntryDone = kCounterMask - 1;

  [[nodiscard]] static bool is_running(std::uint64_t step) { return step % 2 == 1; }
  [[nodiscard]] static CommandPlace place_of(std::uint64_t step) {
    return {step >> kStepBits, (step & kCounterMask) / 2};
  }
  // The OOM killer leaves no trace, so the memory in use decides. A command is to blame if a quarter was free before
  // it. Half must have been free if the process before has ended in the same way, but in another command.
  bool judge_memory(std::uint64_t step) {
    const MemoryUse use = std::exchange(memory_, {});
    const bool is_suspect = std::exchange(faulted_, 0) == 0 && stopped_cleanly_ == 0 && use.used > use.usable / 2;
    const bool is_repeated =
        std::exchange(was_suspect_, is_suspect) != 0 && (step != crash_step_ || shortage_.used != 0);
    const bool lacked_memory = is_suspect && use.usable != 0 && (is_repeated || use.used > use.usable / 4 * 3);
    if (lacked_memory || stopped_cleanly_ != 0 || is_running(step)) shortage_ = lacked_memory ? use : MemoryUse{};
    return lacked_memory;
  }
  // The fences keep the compiler from moving the write of `step_` across the execution of the command.
  void advance() {
    std::atomic_signal_fence(std::memory_order_seq_cst);
    ++step_;
    std::atomic_signal_fence(std::memory_order_seq_cst);
  }

  std::uint64_t version_ = kVersion;
  std::uint64_t step_ = 0;
  commands::CommandId command_ = commands::CommandId::kNone;
  commands::CommandId crash_command_ = commands::CommandId::kNone;
  std::uint32_t stopped_cleanly_ = 0;
  std::uint64_t incarnation_ = 0;
  std::uint64_t boot_ = 0;
  std::uint64_t furthest_step_ = 0;  // the furthest position in the log that any earlier process reached
  std::uint64_t crash_step_ = 0;
  std::uint64_t crashes_ = 0;
  // Processes that ran before this record was created may have applied entries up to this term and index.
  std::uint64_t untracked_term_ = kUnknown;
  std::uint64_t untracked_index_ = kUnknown;
  std::array<std::uint64_t, kNodeSlots> sent_index_{};
  std::uint64_t needs_snapshot_ = 0;
  MemoryUse memory_;
  MemoryUse shortage_;
  std::uint32_t faulted_ = 0;
  std::uint32_t was_suspect_ = 0;  // the previous process may have run out of memory
  search::IndexingRecord indexing_;
  ReadRecord reads_;
};

}  // namespace redraft::replica
