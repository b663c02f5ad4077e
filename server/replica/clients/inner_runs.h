#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/command.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/session.h"
#include "server/replica/statistics.h"

namespace redraft::replica {

// Records the commands that ran inside a transaction or script for a client of this node, so that INFO, COMMANDLOG and
// LATENCY show them as if they had been sent alone. If the transaction or script runs as a read, its commands are
// recorded only once it is answered, because a read may have to run again.
class InnerRuns {
 public:
  using Arguments = std::span<const std::string_view>;

  // Both arguments must outlive this object.
  InnerRuns(Statistics& statistics, Timings& timings) : statistics_(statistics), timings_(timings) {}

  // Counts a successful command that needs no COMMANDLOG entry, as a fast path. Returns false if the caller must use
  // `add` instead, which needs the client's session.
  [[nodiscard]] bool count_quickly(const commands::Command& command, Arguments arguments, std::uint64_t taken_ns,
                                   std::string_view reply, std::uint64_t wall_ms);
  void add(const Session& session, const commands::Command& command, Arguments arguments, std::uint64_t taken_ns,
           std::string_view reply, std::uint64_t wall_ms);

  // Returns how many commands were recorded since the last call.
  [[nodiscard]] std::uint64_t take_count() { return std::exchange(count_, 0); }

  // Records a command that a script called but that was refused with this error reply.
  void refuse(const commands::Command& command, std::string_view error);
  // Returns true if the outer command's reply repeats an inner command's error, which has already been counted.
  [[nodiscard]] bool counted(std::string_view reply);
  // Returns false if `counted` would have no effect.
  [[nodiscard]] bool has_error() const { return !last_error_.empty(); }

  // Call `begin_read` before a read runs and `end_read` after it. `answered` is false if the read will run again, which
  // discards the commands recorded for it.
  void begin_read() { held_from_.push_back(runs_.size()); }
  void end_read(const Session& session, bool answered, std::uint64_t wall_ms);

 private:
  struct Run {
    const commands::Command* command;
    std::uint64_t taken_ns = 0;
    std::string error = {};  // the first word of the error reply
    bool refused = false;
    Cost cost = {};
    std::vector<std::string> shown = {};  // the arguments as COMMANDLOG shows them
  };
  void count(const Session& session, Run run, std::uint64_t wall_ms);
  void note(const commands::Command& command, std::uint64_t taken_ns);

  Statistics& statistics_;
  Timings& timings_;
  std::vector<Run> runs_;
  std::uint64_t count_ = 0;
  // The last error reply of a command inside the running script or transaction, without its line ending.
  std::string last_error_;
  // For each running read, the position in `runs_` at which its commands start. Reads nest, because one can run while
  // another yields.
  std::vector<std::size_t> held_from_;
};

}  // namespace redraft::replica
