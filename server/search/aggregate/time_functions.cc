#include <array>
#include <cmath>
#include <optional>

#include "server/search/aggregate/calendar.h"
#include "server/search/aggregate/functions.h"

namespace redraft::search::aggregate {
namespace {

std::optional<std::int64_t> timestamp_of(const Value& value) {
  const std::optional<double> seconds = value.to_number();
  if (!seconds || !(std::fabs(*seconds) <= static_cast<double>(kTimestampMax))) return std::nullopt;
  return static_cast<std::int64_t>(std::floor(*seconds));
}

template <std::int64_t (*kOperation)(std::int64_t)>
Value of_timestamp(Operands operands, Budget&) {
  const std::optional<std::int64_t> timestamp = timestamp_of(operands[0]);
  return timestamp ? Value(static_cast<double>(kOperation(*timestamp))) : Value();
}

template <std::int64_t CivilTime::*kField, std::int64_t kOffset = 0>
std::int64_t calendar_field(std::int64_t timestamp) {
  return to_civil(timestamp).*kField + kOffset;
}

template <std::int64_t kSeconds>
std::int64_t start_of_period(std::int64_t timestamp) {
  return timestamp - floor_modulo(timestamp, kSeconds);
}

std::int64_t start_of_month(std::int64_t timestamp) {
  const CivilTime time = to_civil(timestamp);
  return to_timestamp({time.year, time.month, 1, 0, 0, 0});
}

// Returns the optional second operand, and charges for its conversions.
std::optional<std::string_view> time_pattern(Operands operands, Budget& budget) {
  if (operands.size() > 1 && !operands[1].is_string()) return std::nullopt;
  const std::string_view pattern = operands.size() > 1 ? std::string_view(operands[1].string()) : "%FT%TZ";
  if (!budget.charge_row(4 * pattern.size())) return std::nullopt;
  return pattern;
}

Value format_time(Operands operands, Budget& budget) {
  const std::optional<std::int64_t> timestamp = timestamp_of(operands[0]);
  const std::optional<std::string_view> pattern = time_pattern(operands, budget);
  if (!timestamp || !pattern) return {};
  std::optional<std::string> text = format_timestamp(*timestamp, *pattern);
  return text ? Value(*std::move(text)) : Value();
}

Value parse_time(Operands operands, Budget& budget) {
  const std::optional<std::string_view> pattern = time_pattern(operands, budget);
  if (!pattern || !operands[0].is_string()) return {};
  const std::optional<std::int64_t> timestamp = parse_timestamp(operands[0].string(), *pattern);
  return timestamp ? Value(static_cast<double>(*timestamp)) : Value();
}

constexpr auto kTimeFunctions = std::to_array<Function>({
    {"day", 1, 1, of_timestamp<start_of_period<86400>>},
    {"dayofmonth", 1, 1, of_timestamp<calendar_field<&CivilTime::day>>},
    {"dayofweek", 1, 1, of_timestamp<day_of_week>},
    {"dayofyear", 1, 1, of_timestamp<day_of_year>},
    {"hour", 1, 1, of_timestamp<start_of_period<3600>>},
    {"minute", 1, 1, of_timestamp<start_of_period<60>>},
    {"month", 1, 1, of_timestamp<start_of_month>},
    {"monthofyear", 1, 1, of_timestamp<calendar_field<&CivilTime::month, -1>>},
    {"parsetime", 1, 2, parse_time},
    {"timefmt", 1, 2, format_time},
    {"year", 1, 1, of_timestamp<calendar_field<&CivilTime::year>>},
});

}  // namespace

std::span<const Function> time_functions() {
  return kTimeFunctions;
}

}  // namespace redraft::search::aggregate
