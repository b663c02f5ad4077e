#include "server/replica/metrics/timings.h"

#include "server/replica/metrics/secrets.h"

namespace redraft::replica {

void Timings::command(const Session& session, const commands::Command& command,
                      std::span<const std::string_view> arguments, const Cost& cost, std::uint64_t wall_ms) {
  this->command(session, command, shown(command, arguments, cost), cost, wall_ms);
}

void Timings::command(const Session& session, const commands::Command& command, const std::vector<std::string>& shown,
                      const Cost& cost, std::uint64_t wall_ms) {
  using Kind = local::CommandLog::Kind;
  if (is_costly(command, cost)) {
    const Values& values = settings_.values();
    const auto add = [&](Kind kind, std::uint64_t value, std::uint64_t threshold, std::uint64_t length_max) {
      if (value < threshold) return;
      command_log(kind).add(wall_ms / 1000, value, shown, session.address().peer, session.name, length_max);
      if (length_max != 0) command_log(kind).count(command.id, value);
    };
    add(Kind::kSlow, cost.taken_us, values.slowlog_log_slower_than_us, values.slowlog_max_len);
    add(Kind::kLargeRequest, cost.request_bytes, values.large_request_bytes, values.large_request_max_len);
    add(Kind::kLargeReply, cost.reply_bytes, values.large_reply_bytes, values.large_reply_max_len);
  }
  this->command(command, cost.taken_us, wall_ms);
}

std::vector<std::string> Timings::shown(const commands::Command& command, std::span<const std::string_view> arguments,
                                        const Cost& cost) const {
  if (!is_costly(command, cost)) return {};
  // Call `without_secrets` only when necessary, because it copies the argument list, which may have millions of
  // elements.
  const auto shorten = [&values = settings_.values()](std::span<const std::string_view> words) {
    return local::CommandLog::shorten(words, values.slowlog_arguments_max, values.slowlog_argument_bytes_max);
  };
  return may_have_secrets(command) ? shorten(without_secrets(command, arguments)) : shorten(arguments);
}

void Timings::stage(local::LatencyMonitor::Stage stage, std::uint64_t taken_us, std::uint64_t wall_ms) {
  latency_.add_stage(stage, taken_us);
  note_spike(local::LatencyMonitor::kStages[static_cast<std::size_t>(stage)], taken_us, wall_ms);
}

void Timings::note_spike(std::string_view event, std::uint64_t taken_us, std::uint64_t wall_ms) {
  const std::uint64_t threshold_ms = settings_.values().latency_monitor_threshold_ms;
  if (threshold_ms != 0 && taken_us >= threshold_ms * 1000) latency_.add(event, wall_ms / 1000, taken_us / 1000);
}

}  // namespace redraft::replica
