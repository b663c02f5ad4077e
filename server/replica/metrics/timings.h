#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/replica/metrics/command_log.h"
#include "server/replica/metrics/hot_keys.h"
#include "server/replica/metrics/latency_monitor.h"
#include "server/replica/session.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// The cost of one execution of a command. The fields are in the order of COMMANDLOG's kinds.
struct Cost {
  std::uint64_t taken_us = 0;
  std::uint64_t request_bytes = 0;  // size in RESP encoding
  std::uint64_t reply_bytes = 0;
};
[[nodiscard]] inline std::uint64_t size_of_request(std::span<const std::string_view> arguments) {
  const auto size_of_header = [](std::uint64_t number) {  // "$", the digits and the line ending
    std::uint64_t size = 4;
    for (std::uint64_t bound = 10; number >= bound; bound *= 10) ++size;
    return size;
  };
  std::uint64_t size = size_of_header(arguments.size());
  for (const std::string_view argument : arguments) size += size_of_header(argument.size()) + argument.size() + 2;
  return size;
}

// Records command costs and latencies on this node for COMMANDLOG, HOTKEYS and LATENCY, using the configured
// thresholds. For commands, only execution time is measured (redis-semantics, "Node-local behaviour").
class Timings {
 public:
  explicit Timings(const Settings& settings) : settings_(settings) {}

  void command(const Session& session, const commands::Command& command, std::span<const std::string_view> arguments,
               const Cost& cost, std::uint64_t wall_ms);
  // Records a command for COMMANDLOG and LATENCY, using the arguments that `shown()` returned when the command ran.
  void command(const Session& session, const commands::Command& command, const std::vector<std::string>& shown,
               const Cost& cost, std::uint64_t wall_ms);
  // Returns the arguments as COMMANDLOG will store them, or nothing if the command will not be logged there.
  [[nodiscard]] std::vector<std::string> shown(const commands::Command& command,
                                               std::span<const std::string_view> arguments, const Cost& cost) const;
  // Records a command that does not qualify for COMMANDLOG.
  void command(const commands::Command& command, std::uint64_t taken_us, std::uint64_t wall_ms) {
    const Values& values = settings_.values();
    if (values.latency_tracking) latency_.add_command(static_cast<std::uint16_t>(command.id), taken_us);
    if (values.latency_monitor_threshold_ms != 0) note_spike("command", taken_us, wall_ms);
  }
  // Returns true if the command qualifies for COMMANDLOG.
  // Records `count` commands that were not timed one by one, and took `taken_us` each on average.
  void untimed(const commands::Command& command, std::uint64_t taken_us, std::uint64_t count) {
    if (settings_.values().latency_tracking)
      latency_.add_command(static_cast<std::uint16_t>(command.id), taken_us, count);
  }
  // Returns false if COMMANDLOG could want even a quick command whose request and reply have at most `size` bytes.
  [[nodiscard]] bool ignores_quick(std::uint64_t size) const {
    constexpr std::uint64_t kQuickMax_us = 1000;
    const Values& values = settings_.values();
    return values.slowlog_log_slower_than_us >= kQuickMax_us && values.large_request_bytes > size &&
           values.large_reply_bytes > size;
  }
  [[nodiscard]] bool is_costly(const commands::Command& command, const Cost& cost) const {
    const Values& values = settings_.values();
    return (cost.taken_us >= values.slowlog_log_slower_than_us || cost.request_bytes >= values.large_request_bytes ||
            cost.reply_bytes >= values.large_reply_bytes) &&
           !command.is(commands::kSkipSlowlog);
  }
  void stage(local::LatencyMonitor::Stage stage, std::uint64_t taken_us, std::uint64_t wall_ms);
  // Records a LATENCY event if `taken_us` reaches latency-monitor-threshold.
  void note_spike(std::string_view event, std::uint64_t taken_us, std::uint64_t wall_ms);

  [[nodiscard]] local::CommandLog& command_log(local::CommandLog::Kind kind) {
    return command_logs_[static_cast<std::size_t>(kind)];
  }
  [[nodiscard]] local::LatencyMonitor& latency() { return latency_; }
  [[nodiscard]] local::HotKeys& hot_keys() { return hot_keys_; }

 private:
  const Settings& settings_;
  std::array<local::CommandLog, local::CommandLog::kKinds.size()> command_logs_;
  local::LatencyMonitor latency_;
  local::HotKeys hot_keys_;
};

}  // namespace redraft::replica
