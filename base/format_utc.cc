#include "base/format_utc.h"

#include <array>
#include <cstdio>
#include <ctime>

#include "base/check.h"

namespace redraft {

std::string format_utc(std::uint64_t time_ms) {
  const auto seconds = static_cast<std::time_t>(time_ms / 1000);
  std::tm fields{};
  ensure(gmtime_r(&seconds, &fields) != nullptr, "the year of any time in milliseconds fits an int");
  std::array<char, 64> text{};
  const std::size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &fields);
  std::snprintf(text.data() + size, text.size() - size, ".%03uZ", static_cast<unsigned>(time_ms % 1000));
  return text.data();
}

}  // namespace redraft
