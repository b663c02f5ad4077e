#include "server/net/log.h"

#include <fcntl.h>
#include <spdlog/formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <mutex>
#include <utility>

#include "base/unique_fd.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

// Shared with the logger, so with every thread.
std::atomic<LogRole> role{LogRole::kStarting};
std::atomic<LogForm> form{LogForm{}};

LogMark mark(spdlog::level::level_enum level) {
  switch (level) {
    case spdlog::level::trace:
      return LogMark::kDebug;
    case spdlog::level::debug:
      return LogMark::kVerbose;
    case spdlog::level::info:
      return LogMark::kNotice;
    default:
      return LogMark::kWarning;
  }
}

class LineFormatter final : public spdlog::formatter {
 public:
  void format(const spdlog::details::log_msg& message, spdlog::memory_buf_t& into) override {
    using std::chrono::milliseconds;
    const std::string line =
        format_line({.pid = getpid(),
                     .role = role.load(std::memory_order_relaxed),
                     .unix_ms = std::chrono::duration_cast<milliseconds>(message.time.time_since_epoch()).count(),
                     .mark = mark(message.level),
                     .message = {message.payload.data(), message.payload.size()}},
                    form.load(std::memory_order_relaxed));
    into.append(line.data(), line.data() + line.size());
  }
  [[nodiscard]] std::unique_ptr<spdlog::formatter> clone() const override { return std::make_unique<LineFormatter>(); }
};

// The file of that name, whichever that is when a line is written: logrotate moves it away, and the next line begins a
// new one. While that cannot be opened, lines go on into the old one.
class NamedFile final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit NamedFile(std::string path) : path_(std::move(path)), fd_(open_file()) {}
  [[nodiscard]] bool is_open() const { return fd_.valid(); }

 private:
  [[nodiscard]] UniqueFd open_file() const {
    return UniqueFd(open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0644));
  }

  [[nodiscard]] bool was_moved() const {
    struct stat named {};
    struct stat ours {};
    if (stat(path_.c_str(), &named) != 0) return true;
    return fstat(fd_.get(), &ours) == 0 && (named.st_ino != ours.st_ino || named.st_dev != ours.st_dev);
  }

  void sink_it_(const spdlog::details::log_msg& message) override {
    if (was_moved()) {
      if (UniqueFd fd = open_file(); fd.valid()) fd_ = std::move(fd);
    }
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    for (std::size_t done = 0; done < line.size();) {
      const ssize_t written = write(fd_.get(), line.data() + done, line.size() - done);
      if (written < 0 && errno == EINTR) continue;
      if (written <= 0) return;  // a full disk: the log is no reason to stop
      done += static_cast<std::size_t>(written);
    }
  }
  void flush_() override {}

  std::string path_;
  UniqueFd fd_;
};

}  // namespace

Status start_log(const std::string& file, const std::string& level) {
  spdlog::sink_ptr sink = std::make_shared<spdlog::sinks::stdout_sink_mt>();
  if (!file.empty()) {
    auto named = std::make_shared<NamedFile>(file);
    if (!named->is_open())
      return Error{ErrorCode::kInvalid, "Can't open the log file: " + std::string(std::strerror(errno))};
    sink = std::move(named);
  }
  auto logger = std::make_shared<spdlog::logger>("redraft", std::move(sink));
  logger->set_formatter(std::make_unique<LineFormatter>());
  logger->flush_on(spdlog::level::trace);
  spdlog::set_default_logger(std::move(logger));
  set_log_level(level);
  return Done{};
}

void set_log_level(const std::string& level) {
  spdlog::level::level_enum chosen = spdlog::level::info;
  if (level == "debug") chosen = spdlog::level::trace;
  if (level == "verbose") chosen = spdlog::level::debug;
  if (level == "warning") chosen = spdlog::level::warn;
  if (level == "nothing") chosen = spdlog::level::off;
  spdlog::set_level(chosen);
}

void set_log_form(LogForm now) {
  form.store(now, std::memory_order_relaxed);
}

void set_log_role(LogRole now) {
  role.store(now, std::memory_order_relaxed);
}

}  // namespace redraft::net

void redraft::say::line(Level level, fmt::string_view format, fmt::format_args values) noexcept {
  using enum spdlog::level::level_enum;
  constexpr std::array kLevels{trace, debug, info, warn, critical};
  const auto its_level = kLevels[static_cast<std::size_t>(level)];
  spdlog::logger& logger = *spdlog::default_logger_raw();
  if (!logger.should_log(its_level)) return;
  try {
    logger.log(its_level, spdlog::string_view_t(fmt::vformat(format, values)));
  } catch (const std::bad_alloc&) {
    logger.log(its_level, format);
  }
}
