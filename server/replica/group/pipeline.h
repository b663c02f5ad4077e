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

// One entry that this node proposed, with what only this node knows of it: whose commands it holds, in their order.
struct Batch {
  std::uint64_t number = 0;
  raft::LogIndex index;
  raft::Term term;
  SharedBytes payload;
  std::uint64_t proposed_us = 0;
  std::vector<SessionId> writers;  // one per command; kNoSession where no client of this node waits for it
  std::vector<SessionId> readers;  // sessions whose reads wait for this entry though they have no command in it
};

// Group commit that adapts (docs/internals/decisions/0014-group-commit.md). Writes of all sockets gather in one open
// batch, which closes as one entry:
// - at once when nothing before it is uncommitted and it holds as many commands as were under way at the last commit:
//   a lone command, or all of the clients that wait for their replies before they go on;
// - else when half of a commit's usual time has passed since then, or a millisecond if that is shorter;
// - when something before it is uncommitted: a millisecond after that was closed;
// - when an entry is full: then the next batch is open already, and full ones wait in their order until Raft takes
// them. Under load one append, one frame per follower and one fdatasync carry hundreds.
class Pipeline {
 public:
  static constexpr std::uint64_t kCloseInterval_us = 1000;
  static constexpr std::size_t kSpareMax = 4;

  // False when an entry can never hold it: it must travel as fragments.
  [[nodiscard]] static bool fits(std::size_t encoded_size) { return encoded_size + 64 <= kPayloadMax; }

  // Adds a command that fits to the open batch, or to a new one where that has no room, and returns the number the
  // batch will have. `writer` is kNoSession where no client of this node waits for it.
  std::uint64_t add(SessionId writer, const CommandHeader& header, std::span<const std::string_view> arguments);
  // So long a command took to apply. A batch holds what is expected to fit into a turn.
  void applied(commands::CommandId id, std::uint64_t ns) { costs_.took(id, ns); }
  // The open batch closes at the next chance even without commands: an entry is wanted for its clock. Returns its
  // number.
  std::uint64_t want_entry(SessionId reader);

  [[nodiscard]] bool should_close(std::uint64_t now_us) const;
  // When `should_close` becomes true by time alone, if something waits.
  [[nodiscard]] std::uint64_t close_at_us() const;
  // Nothing waits to be closed.
  [[nodiscard]] bool empty() const { return full_.empty() && open_.payload.empty() && !wanted_; }
  [[nodiscard]] bool any_full() const { return !full_.empty(); }
  [[nodiscard]] std::uint64_t open_number() const { return next_number_ + full_.size(); }
  // Of everything that is not closed.
  [[nodiscard]] std::size_t open_size() const { return full_bytes_ + open_.payload.size(); }
  // Of the batch that `close` takes.
  [[nodiscard]] std::size_t next_bytes() const { return (full_.empty() ? open_ : full_.front()).payload.size(); }

  // Takes the oldest full batch, or else the open one; the caller proposes it and gives it back to `proposed`, or
  // answers its writers.
  [[nodiscard]] Batch close(const PayloadHeader& header, std::uint64_t now_us);
  void proposed(Batch batch);
  // Takes the vectors of a finished batch for the next one.
  void recycle(Batch batch);

  // Batches in the log whose outcome is not known, oldest first.
  [[nodiscard]] std::deque<Batch>& in_flight() { return in_flight_; }
  [[nodiscard]] const std::deque<Batch>& in_flight() const { return in_flight_; }
  [[nodiscard]] std::size_t in_flight_bytes() const { return in_flight_bytes_; }
  // Removes the oldest.
  [[nodiscard]] Batch take_oldest();
  // Removes the newest.
  [[nodiscard]] Batch take_newest();
  // What counts for the close rule: batches above the commit index, and how long a commit takes.
  void committed(raft::LogIndex commit_index, std::uint64_t now_us);

 private:
  // What becomes one entry.
  struct Gathering {
    PayloadWriter payload;
    std::vector<SessionId> writers;
    std::vector<SessionId> readers;
    std::uint64_t expected_ns = 0;  // to apply it
  };

  static constexpr std::uint64_t kUsual = 8;
  // An entry is applied whole, and clients wait meanwhile: small commands do not gather to the largest one, and slow
  // ones not to more than a turn's worth.
  static constexpr std::size_t kGatheredMax = kPayloadMax / 16;
  static constexpr std::uint64_t kExpectedMax_ns = 5'000'000;
  // The open batch has room for so many bytes more, which take so long. A lone command may fill an entry.
  [[nodiscard]] bool has_room(std::size_t size, std::uint64_t ns) const {
    return open_.payload.empty() ||
           (open_.payload.size() + size <= kGatheredMax && open_.expected_ns + ns <= kExpectedMax_ns);
  }
  // The open batch; an empty one takes its place.
  [[nodiscard]] Gathering cut();
  // From a proposal to its commit, lately.
  [[nodiscard]] std::uint64_t usual_commit_us() const { return commits_us_ / kUsual; }

  CommandCosts costs_;
  Gathering open_;
  std::deque<Gathering> full_;  // the oldest first; the open one comes after them
  std::size_t full_bytes_ = 0;
  std::vector<std::vector<SessionId>> spare_;  // emptied vectors, so that no batch allocates
  bool wanted_ = false;
  std::uint64_t next_number_ = 1;  // of the batch that is closed next
  std::uint64_t last_close_us_ = 0;
  std::deque<Batch> in_flight_;
  std::size_t in_flight_bytes_ = 0;
  std::size_t uncommitted_ = 0;  // of them, the newest
  raft::LogIndex commit_index_;
  std::uint64_t committed_us_ = 0;  // when the commit index moved last
  std::size_t under_way_ = 0;       // commands committed then, and those that waited already
  std::uint64_t commits_us_ = 0;    // what the last kUsual took, about
};

}  // namespace redraft::replica
