#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/replica/host.h"
#include "server/replica/read_record.h"

namespace redraft::replica {

// Refuses the reads that have crashed a member of this group (docs/internals/decisions/0021-poison-commands.md).
//
// A read that raises a fatal signal is refused at once. SIGKILL may have nothing to do with the running read, so it
// takes three kills: the first makes the node watch that command, the second makes one read a suspect, and the third
// gets that read refused, unless it has completed in between.
class PoisonReads {
 public:
  using Arguments = std::span<const std::string_view>;

  static constexpr std::string_view kError = "POISON The same read has crashed a node, so it is refused for an hour";
  static constexpr std::uint64_t kRefusedFor_us = 3'600'000'000;

  // Both arguments must outlive this object.
  PoisonReads(Host& host, ReadRecord& record) : host_(host), record_(&record) {}

  // Switches to the record of this process, and notes the read in which the previous process died, if any.
  void start(ReadRecord& record, Time now);
  // Drops the entries whose hour has passed. Call it once per event loop iteration.
  void turn(Time now);

  // The members send each other their refused reads, outside of the Raft log: a cluster that has lost two nodes to a
  // read can commit nothing, and the next leader must know before it serves the retry.
  [[nodiscard]] std::string encode() const;
  // Returns false if the bytes are malformed.
  [[nodiscard]] bool merge(std::string_view bytes);
  // Returns true once after each change that the peers must hear of.
  [[nodiscard]] bool take_news() { return std::exchange(has_news_, false); }

  // Empties the list on all members (CLUSTER POISON ALLOW).
  void allow_all() { begin_generation(record_->generation + 1); }
  [[nodiscard]] std::uint64_t generation() const { return record_->generation; }
  [[nodiscard]] std::uint64_t count_refused() const;
  // Returns false if no read is refused or suspected.
  [[nodiscard]] bool is_watchful() const { return watchful_; }

  // DEBUG POISON ... READ: from now on, a read with `word` in an argument crashes this node. An empty word ends that.
  void set_trap(std::string_view word, CrashKind kind);

  // A read that runs in several slices, which outlive its arguments.
  struct SlicedRead {
    ReadId id;
    bool trapped = false;
  };
  [[nodiscard]] SlicedRead identify(commands::CommandId command, std::uint32_t db, Arguments arguments) const;
  // Ends the suspicion against a read that has run to its end.
  void completed(ReadId read);

 private:
  friend class RunningRead;

  [[nodiscard]] std::span<ReadRecord::Entry> entries() const { return {record_->entries.data(), record_->count}; }
  [[nodiscard]] ReadRecord::Entry* find(ReadId read) const;
  [[nodiscard]] bool watches(commands::CommandId command) const;
  [[nodiscard]] bool refuses(ReadId read) const;
  [[nodiscard]] bool is_trapped(Arguments arguments) const;
  void note_death(const ReadRecord::Activity& death);
  void add(const ReadRecord::Entry& entry);
  void refuse_commonest_command();
  template <class Predicate>
  void remove_if(Predicate predicate);
  void begin_generation(std::uint64_t generation);
  void update_watchful();

  Host& host_;
  ReadRecord* record_;
  std::uint64_t now_us_ = 0;
  bool watchful_ = false;  // false if no read needs to be looked at
  bool has_news_ = false;
};

// Records that a read is running on this thread, for as long as this object exists. The read must not run if it is
// `refused`. Normally this costs a few stores: the arguments are hashed only by the signal handler.
class RunningRead {
 public:
  // The frame that tells a peer to refuse one read.
  using Frame = std::array<char, 1 + 4 * sizeof(std::uint64_t)>;

  // A read that runs in one piece. `arguments` must outlive this object.
  RunningRead(PoisonReads& reads, commands::CommandId command, std::uint32_t db,
              const PoisonReads::Arguments& arguments)
      : reads_(reads), arguments_(&arguments), db_(db) {
    enter(command);
    if (reads.watchful_) [[unlikely]] {
      check();
    }
  }
  // One slice of `read`, which must outlive this object. PoisonReads::completed must follow the last one.
  RunningRead(PoisonReads& reads, const PoisonReads::SlicedRead& read);
  ~RunningRead() {
    std::atomic_signal_fence(std::memory_order_seq_cst);
    innermost_ = outer_;
    if (reads_.watchful_) [[unlikely]] {
      leave();
    }
    reads_.record_->running.read.command = outer_command_;
  }
  RunningRead(const RunningRead&) = delete;
  RunningRead& operator=(const RunningRead&) = delete;

  [[nodiscard]] bool refused() const { return refused_; }

  // Records that the read on this thread has raised a fatal signal, and returns the frame for the peers. Returns
  // nothing if no read is running on this thread. Safe to call in a signal handler.
  static std::optional<Frame> blame();

 private:
  void enter(commands::CommandId command) {
    innermost_ = this;
    outer_command_ = std::exchange(reads_.record_->running.read.command, command);
    std::atomic_signal_fence(std::memory_order_seq_cst);
  }
  [[nodiscard]] ReadId id(commands::CommandId command) const;
  void check();
  void leave();

  static inline thread_local const RunningRead* innermost_ = nullptr;

  PoisonReads& reads_;
  const RunningRead* const outer_ = innermost_;              // a slow script serves other clients, so reads can nest
  const PoisonReads::Arguments* const arguments_ = nullptr;  // null for a slice
  const PoisonReads::SlicedRead* const slice_of_ = nullptr;
  const std::uint32_t db_ = 0;
  commands::CommandId outer_command_ = commands::CommandId::kNone;
  bool refused_ = false;
};

}  // namespace redraft::replica
