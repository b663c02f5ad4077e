#pragma once

#include <fmt/core.h>

#include <cstdint>

// Writes a line to the server log (log.h), from any thread. The levels are those of redis.conf. This wrapper avoids
// spdlog's headers, which would add seconds of compile time to each file that logs.
namespace redraft::say {

enum class Level : std::uint8_t { kDebug, kVerbose, kNotice, kWarning, kFatal };

void line(Level level, fmt::string_view format, fmt::format_args values) noexcept;

template <Level level>
struct At {
  template <class... Values>
  void operator()(fmt::format_string<Values...> format, Values&&... values) const {
    line(level, format, fmt::make_format_args(values...));
  }
};

inline constexpr At<Level::kDebug> debug;
inline constexpr At<Level::kVerbose> verbose;
inline constexpr At<Level::kNotice> notice;
inline constexpr At<Level::kWarning> warning;
inline constexpr At<Level::kFatal> fatal;

}  // namespace redraft::say
