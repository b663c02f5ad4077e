#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/session.h"
#include "server/replica/statistics.h"

namespace redraft::replica {

// Records the commands that ran inside a transaction or script for a client of this node, so that INFO, COMMANDLOG and
// LATENCY show them as if they had been sent alone. The commands of a read are held back until the read is answered,
// because it may have to run again.
class InnerRuns {
 public:
  using Arguments = std::span<const std::string_view>;

  // Both arguments must outlive this object.
  InnerRuns(Statistics& statistics, Timings& timings) : statistics_(statistics), timings_(timings) {}

  // The fast path for a command that only has to be counted; `reply` is its reply. Returns false if the caller must use
  // `add` instead, which needs the client's session.
  [[nodiscard]] bool count_quickly(const commands::Command& command, Arguments arguments, std::uint64_t taken_ns,
                                   std::string_view reply, std::uint64_t wall_ms);
  void add(const Session& session, const commands::Command& command, Arguments arguments, std::uint64_t taken_ns,
           std::string_view reply, std::uint64_t wall_ms);

  // Records a command that a script called but that was refused.
  void refuse(const commands::Command& command);
  // Returns true if the outer command's reply repeats an inner command's error, which has already been counted.
  [[nodiscard]] bool counted(std::string_view reply);

  // These bracket a read. `answered` is false if the read will run again.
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
  std::string last_error_;  // the last inner error of the running command, without its line ending
  // One start position in runs_ per nested read; a read can run while another one yields.
  std::vector<std::size_t> held_from_;
};

}  // namespace redraft::replica
