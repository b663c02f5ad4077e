#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace redraft::net {

// The node's role in a line of the server log, as in Redis: X while it loads or has no term yet, S for a follower, M
// for the leader.
enum class LogRole : char { kStarting = 'X', kFollower = 'S', kLeader = 'M' };

// The character that marks each of redis.conf's log levels.
enum class LogMark : char { kDebug = '.', kVerbose = '-', kNotice = '*', kWarning = '#' };

struct LogLine {
  int pid = 0;
  LogRole role = LogRole::kStarting;
  std::int64_t unix_ms = 0;
  LogMark mark = LogMark::kNotice;
  std::string_view message;
};

// The format selected by the directives log-format and log-timestamp-format.
struct alignas(2) LogForm {  // aligned so that std::atomic<LogForm> is lock-free
  enum class Line : std::uint8_t { kLegacy, kLogfmt, kJson };
  enum class Time : std::uint8_t { kLegacy, kIso8601, kMilliseconds };
  Line line = Line::kLegacy;
  Time time = Time::kLegacy;
};
[[nodiscard]] LogForm log_form(std::string_view format, std::string_view timestamp_format);

// Formats exactly one line, including its newline, whatever bytes the message contains (base/plain_text.h):
//
//     legacy   <pid>:<role> <time> <mark> <message>
//     logfmt   pid=1 role=primary timestamp="..." level=notice message="..."
//     json     {"pid":1,"role":"primary","timestamp":"...","level":"notice","message":"..."}
//
// The field names and values follow Valkey.
[[nodiscard]] std::string format_line(const LogLine& line, LogForm form);

}  // namespace redraft::net
