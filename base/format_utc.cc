#include "base/format_utc.h"

#include <array>
#include <cstdio>

namespace redraft {

std::string format_utc(std::uint64_t time_ms) {
  constexpr std::uint64_t kDay_ms = 86'400'000;
  constexpr std::uint64_t kDaysIn400Years = 146'097;
  auto day = static_cast<unsigned>(time_ms / kDay_ms % kDaysIn400Years);
  auto year = static_cast<unsigned>(1970 + time_ms / kDay_ms / kDaysIn400Years * 400);
  const auto leap_day = [&year] { return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 1U : 0U; };
  for (; day >= 365 + leap_day(); ++year) day -= 365 + leap_day();
  const std::array<unsigned, 12> lengths{31, 28 + leap_day(), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  unsigned month = 0;
  for (; day >= lengths[month]; ++month) day -= lengths[month];
  const auto ms = static_cast<unsigned>(time_ms % kDay_ms);
  std::array<char, 64> text{};
  const int size = std::snprintf(text.data(), text.size(), "%04u-%02u-%02uT%02u:%02u:%02u.%03uZ", year, month + 1,
                                 day + 1, ms / 3'600'000, ms / 60'000 % 60, ms / 1000 % 60, ms % 1000);
  return {text.data(), static_cast<std::size_t>(size)};
}

}  // namespace redraft
