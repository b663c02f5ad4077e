#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string_view>
#include <vector>

#include "raft/types.h"
#include "server/replica/group/command_costs.h"
#include "server/replica/session_id.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

// An entry that this node has proposed, with the clients whose commands it holds. Only this node knows those clients.
struct Batch {
  std::uint64_t number = 0;
  raft::LogIndex index;
  raft::Term term;
  SharedBytes payload;
  std::uint64_t proposed_us = 0;
  std::vector<SessionId> writers;  // one per command; kNoSession where no client of this node waits for it
  std::vector<SessionId> readers;  // sessions whose reads wait for this entry though they have no command in it
};

// Adaptive group commit (docs/internals/decisions/0014-group-commit.md). The writes of all clients are collected in one
// open batch, which is closed and becomes one entry:
// - at once, if all earlier batches are committed and it holds as many commands as were in flight at the last commit;
// - otherwise half of the usual commit time after that commit, but no later than the close interval;
// - one close interval after the previous batch, if that is still uncommitted;
// - when it is full. The next batch then opens, and full batches wait in order until Raft accepts them.
// A batch that holds only deferred commands stays open until the first of them is due.
// Under load, one append, one frame per follower and one fdatasync carry hundreds of commands.
class Pipeline {
 public:
  static constexpr std::uint64_t kCloseInterval_us = 1000;  // between nodes that are close to each other
  static constexpr std::size_t kSpareMax = 4;

  // Returns false if a command of this size is too large for an entry, and has to be split into fragments.
  [[nodiscard]] static bool fits(std::size_t encoded_size) { return encoded_size + 64 <= kPayloadMax; }

  // Replaces the close interval, for nodes that are far apart. 0 restores kCloseInterval_us.
  void set_overlap_interval(std::uint64_t interval_us) {
    close_interval_us_ = interval_us != 0 ? interval_us : kCloseInterval_us;
  }

  // Adds a command to the open batch, opening a new batch if that one is full, and returns the batch's number. The
  // command's encoded `size` must pass `fits`. `writer` is kNoSession if no client of this node waits for the reply.
  // With `due_us` the command is deferred: it may wait until that time for another command to share its entry.
  std::uint64_t add(SessionId writer, const CommandHeader& header, std::span<const std::string_view> arguments,
                    std::size_t size, std::uint64_t due_us = 0);
  // Makes the deferred commands due now.
  void end_deferral() { open_.due_us = 0; }
  // Records how long a command took to apply. A batch holds only as much as one event loop iteration can apply.
  void applied(commands::CommandId id, std::uint64_t ns) { costs_.took(id, ns); }
  // Makes the open batch close soon even if it is empty, because a newer clock has to be logged. Returns its number.
  std::uint64_t want_entry(SessionId reader);

  [[nodiscard]] bool should_close(std::uint64_t now_us) const;
  // Returns the time at which `should_close` becomes true for a pipeline that is not empty.
  [[nodiscard]] std::uint64_t close_at_us() const;
  // Returns true if no batch waits to be closed.
  [[nodiscard]] bool empty() const { return full_.empty() && open_.payload.empty() && !wanted_; }
  [[nodiscard]] bool any_full() const { return !full_.empty(); }
  [[nodiscard]] std::uint64_t open_number() const { return next_number_ + full_.size(); }
  // Returns the total size of the open batch and of the full batches that wait to be closed.
  [[nodiscard]] std::size_t open_size() const { return full_bytes_ + open_.payload.size(); }
  // Returns the size of the batch that `close` would take.
  [[nodiscard]] std::size_t next_bytes() const { return (full_.empty() ? open_ : full_.front()).payload.size(); }

  // Takes the oldest full batch, or else the open one. The caller proposes it and passes it to `proposed`, or answers
  // its writers.
  [[nodiscard]] Batch close(const PayloadHeader& header, std::uint64_t now_us);
  void proposed(Batch batch);
  // Keeps the vectors of a finished batch for reuse.
  void recycle(Batch batch);

  // Batches in the log whose outcome is not known, oldest first.
  [[nodiscard]] std::deque<Batch>& in_flight() { return in_flight_; }
  [[nodiscard]] const std::deque<Batch>& in_flight() const { return in_flight_; }
  [[nodiscard]] std::size_t in_flight_bytes() const { return in_flight_bytes_; }
  [[nodiscard]] Batch take_oldest();
  [[nodiscard]] Batch take_newest();
  // Reports a new commit index. The rule for closing depends on the uncommitted batches and on the commit time.
  void committed(raft::LogIndex commit_index, std::uint64_t now_us);
  // Called when this node moves to another group, whose log has other indexes.
  void forget_commit_index() { commit_index_ = {}; }

 private:
  // A batch that is not closed yet.
  struct Gathering {
    PayloadWriter payload;
    std::vector<SessionId> writers;
    std::vector<SessionId> readers;
    std::uint64_t expected_ns = 0;  // the estimated time to apply the batch
    std::uint64_t due_us = 0;       // the earliest of its commands' due times
  };

  static constexpr std::uint64_t kUsual = 8;
  // Clients wait while an entry is applied, so a batch of several commands is limited in size and in apply time.
  static constexpr std::size_t kGatheredMax = kPayloadMax / 16;
  static constexpr std::uint64_t kExpectedMax_ns = 5'000'000;
  // Returns true if the open batch can take a command of this size and apply time. An empty batch takes any command.
  [[nodiscard]] bool has_room(std::size_t size, std::uint64_t ns) const {
    return open_.payload.empty() ||
           (open_.payload.size() + size <= kGatheredMax && open_.expected_ns + ns <= kExpectedMax_ns);
  }
  // Returns the open batch and opens an empty one.
  [[nodiscard]] Gathering cut();
  // Returns the moving average of the time from a proposal to its commit.
  [[nodiscard]] std::uint64_t usual_commit_us() const { return commits_us_ / kUsual; }

  CommandCosts costs_;
  Gathering open_;
  std::deque<Gathering> full_;  // the oldest first; the open one comes after them
  std::size_t full_bytes_ = 0;
  std::vector<std::vector<SessionId>> spare_;  // emptied vectors, so that no batch allocates
  bool wanted_ = false;
  std::uint64_t next_number_ = 1;  // the number of the batch that is closed next
  std::uint64_t last_close_us_ = 0;
  std::uint64_t close_interval_us_ = kCloseInterval_us;
  std::deque<Batch> in_flight_;
  std::size_t in_flight_bytes_ = 0;
  std::size_t uncommitted_ = 0;  // how many batches at the end of `in_flight_` are uncommitted
  raft::LogIndex commit_index_;
  std::uint64_t committed_us_ = 0;     // when the commit index moved last
  std::size_t expected_commands_ = 0;  // the commands that were committed or waiting at that time
  std::uint64_t commits_us_ = 0;       // kUsual times the average commit time
};

}  // namespace redraft::replica
