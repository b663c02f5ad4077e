#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/script_host.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/running_command.h"
#include "server/replica/clients/writes/memory_admission.h"
#include "server/replica/clients/writes/min_replicas.h"
#include "server/replica/clients/writes/writes.h"
#include "server/replica/subscribers/monitors.h"
#include "server/replica/subscribers/tracking.h"

namespace redraft::replica {

// Routes script calls, and observes the running script for MONITOR, tracking, the server log and -BUSY
// (redis-semantics, "Scripts").
//
// A script that is declared or known to write goes through the Raft log. Any other script is first tried as a read. If
// it reaches a write command, it has changed nothing yet and is proposed instead (`Writes::promote_script`). The
// connection's later writes wait until it is known whether the script writes.
class Scripts final : private ClientComponent, public commands::ScriptHost::Watcher {
 public:
  using Arguments = std::span<const std::string_view>;

  Scripts(const ClientServices& services, RunningCommand& running, Tracking& tracking, Monitors& monitors,
          Events& events, Redirects& redirects, MinReplicas& min_replicas, Refusals& refusals, MemoryAdmission& memory,
          Writes& writes, Reads& reads);

  // Handles a script call. Returns false if the session is held.
  bool dispatch(Session& session, const commands::Command& command, Arguments arguments);

  // Returns true while a script that has passed busy-reply-threshold lets the host serve other clients.
  [[nodiscard]] bool busy() const { return busy_; }
  // Returns the -BUSY error if the command may not run while a script is busy, and otherwise an empty string.
  [[nodiscard]] std::string_view busy_error(const Session& session, const commands::Command& command) const;

  // commands::ScriptHost::Watcher
  void script_runs(commands::ScriptHost::Running& running) override;
  void script_begins(const commands::Context& context) override;
  void script_calls(std::uint32_t db, const commands::Command& command, Arguments arguments) override;
  void script_called(const commands::Command& command, Arguments arguments, std::string_view reply) override;
  void script_refused(const commands::Command& command, std::string_view error) override {
    if (running_.session != 0) output_.inner_runs().refuse(command, error);
  }
  void script_ended(bool again) override;
  void script_aborted(std::string_view error) override;
  void script_logs(int level, std::string_view line) override;
  void script_sleeps(std::uint64_t microseconds) override;
  [[nodiscard]] bool script_lacks_memory() const override { return group_.lacks_memory(); }

 private:
  bool dispatch_read(Session& session, const commands::Command& command, Arguments arguments, bool tries);
  void flush_log();

  RunningCommand& running_;
  Tracking& tracking_;
  Monitors& monitors_;
  Events& events_;
  Redirects& redirects_;
  MinReplicas& min_replicas_;
  Refusals& refusals_;
  MemoryAdmission& memory_;
  Writes& writes_;
  Reads& reads_;

  std::vector<std::pair<LogLevel, std::string>> script_log_;  // log lines of the script that is running as a read
  std::pair<std::uint64_t, std::string> last_abort_;  // the second and the error, so that a client cannot flood the log
  std::uint64_t called_began_ns_ = 0;  // start time of the command that the script has called; 0 if it is not timed
  bool busy_ = false;                  // true while Host::serve_busy_clients is running
};

}  // namespace redraft::replica
