#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

// Unix timestamps in the Gregorian calendar, in UTC and in English. Unlike the C library's functions, these do not
// depend on a node's time zone or locale.
namespace redraft::search::aggregate {

struct CivilTime {
  std::int64_t year = 1970;
  std::int64_t month = 1;  // from 1 to 12
  std::int64_t day = 1;    // from 1; a day past the end of the month continues into the following months
  std::int64_t hour = 0;
  std::int64_t minute = 0;
  std::int64_t second = 0;
};

// All functions require timestamps between -kTimestampMax and kTimestampMax.
inline constexpr std::int64_t kTimestampMax = std::int64_t{1} << 53;

[[nodiscard]] CivilTime to_civil(std::int64_t timestamp);
[[nodiscard]] std::int64_t to_timestamp(const CivilTime& time);
[[nodiscard]] std::int64_t day_of_week(std::int64_t timestamp);  // Sunday is 0
[[nodiscard]] std::int64_t day_of_year(std::int64_t timestamp);  // January 1 is 0

// Returns a remainder that is not negative.
[[nodiscard]] inline std::int64_t floor_modulo(std::int64_t number, std::int64_t divisor) {
  return (number % divisor + divisor) % divisor;
}

// kLegacy is for `Function::legacy_call`.
enum class TimeRules : bool { kRedis, kLegacy };

// Works as POSIX strftime does, with %k, %l, %P and %s and the flags `-`, `_` and `0`. Any other conversion is copied,
// or fails by the legacy rules.
[[nodiscard]] std::optional<std::string> format_timestamp(std::int64_t timestamp, std::string_view pattern,
                                                          TimeRules rules = TimeRules::kRedis);
// Works as POSIX strptime does, with %k, %l, %s and %z, and without week numbers and %C. Text after the time is
// ignored. As in Redis, missing fields are those of day 0 of January 1900, and the offset that %z reads is not applied.
// By the legacy rules, they are those of 1970-01-01 and it is applied.
[[nodiscard]] std::optional<std::int64_t> parse_timestamp(std::string_view text, std::string_view pattern,
                                                          TimeRules rules = TimeRules::kRedis);

}  // namespace redraft::search::aggregate
