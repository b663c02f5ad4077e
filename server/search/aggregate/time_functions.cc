#include <array>
#include <cmath>
#include <optional>

#include "server/search/aggregate/calendar.h"
#include "server/search/aggregate/functions.h"

namespace redraft::search::aggregate {
namespace {

std::optional<std::int64_t> timestamp_of(const Value& value, bool rounds_down) {
  const std::optional<double> seconds = value.to_number();
  if (!seconds || !(std::fabs(*seconds) <= static_cast<double>(kTimestampMax))) return std::nullopt;
  return static_cast<std::int64_t>(rounds_down ? std::floor(*seconds) : *seconds);
}

// As in Redis, a time before 1970 gives null.
template <std::int64_t (*kOperation)(std::int64_t), TimeRules kRules>
Value of_timestamp(Operands operands, Budget&) {
  const std::optional<std::int64_t> timestamp = timestamp_of(operands[0], true);
  if (!timestamp || (kRules == TimeRules::kRedis && *timestamp < 0)) return Value(nullptr);
  return Value(static_cast<double>(kOperation(*timestamp)));
}

template <std::int64_t (*kOperation)(std::int64_t)>
constexpr Function timestamp_function(std::string_view name) {
  return {name, 1, 1, of_timestamp<kOperation, TimeRules::kRedis>, of_timestamp<kOperation, TimeRules::kLegacy>};
}

template <std::int64_t CivilTime::* kField, std::int64_t kOffset = 0>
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

template <TimeRules kRules>
Value format_time(Operands operands, Budget& budget) {
  const std::optional<std::int64_t> timestamp = timestamp_of(operands[0], kRules == TimeRules::kLegacy);
  const std::optional<std::string_view> pattern = time_pattern(operands, budget);
  if (!pattern) return {};
  if (!timestamp || (kRules == TimeRules::kRedis && pattern->empty())) return Value(nullptr);
  std::optional<std::string> text = format_timestamp(*timestamp, *pattern, kRules);
  return text ? Value(*std::move(text)) : Value(nullptr);
}

template <TimeRules kRules>
Value parse_time(Operands operands, Budget& budget) {
  const std::optional<std::string_view> pattern = time_pattern(operands, budget);
  if (!pattern || !operands[0].is_string()) return {};
  const std::optional<std::int64_t> timestamp = parse_timestamp(operands[0].string(), *pattern, kRules);
  return timestamp ? Value(static_cast<double>(*timestamp)) : Value(nullptr);
}

constexpr auto kTimeFunctions = std::to_array<Function>({
    timestamp_function<start_of_period<86400>>("day"),
    timestamp_function<calendar_field<&CivilTime::day>>("dayofmonth"),
    timestamp_function<day_of_week>("dayofweek"),
    timestamp_function<day_of_year>("dayofyear"),
    timestamp_function<start_of_period<3600>>("hour"),
    timestamp_function<start_of_period<60>>("minute"),
    timestamp_function<start_of_month>("month"),
    timestamp_function<calendar_field<&CivilTime::month, -1>>("monthofyear"),
    {"parsetime", 1, 2, parse_time<TimeRules::kRedis>, parse_time<TimeRules::kLegacy>},
    {"timefmt", 1, 2, format_time<TimeRules::kRedis>, format_time<TimeRules::kLegacy>},
    timestamp_function<calendar_field<&CivilTime::year>>("year"),
});

}  // namespace

std::span<const Function> time_functions() {
  return kTimeFunctions;
}

}  // namespace redraft::search::aggregate
