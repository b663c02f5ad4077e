#include "server/tools/utc_time.h"

#include <array>
#include <ctime>
#include <string>

namespace redraft::tools {
namespace {

// Removes the first character if it is one of `choices`.
bool take_one_of(std::string_view& text, std::string_view choices) {
  if (text.empty() || !choices.contains(text.front())) return false;
  text.remove_prefix(1);
  return true;
}

// Reads and removes the fields of `format`. strptime also accepts blanks and numbers without their leading zeros, which
// would hide a typing error, so the text must be what strftime writes.
bool take_time_fields(std::string_view& text, const char* format, std::tm& fields) {
  if (strptime(std::string(text).c_str(), format, &fields) == nullptr) return false;
  std::array<char, 16> written{};
  const std::size_t size = std::strftime(written.data(), written.size(), format, &fields);
  if (!text.starts_with(std::string_view(written.data(), size))) return false;
  text.remove_prefix(size);
  return true;
}

int seconds_of_day(const std::tm& time) {
  return time.tm_hour * 3600 + time.tm_min * 60 + time.tm_sec;
}

// Returns the seconds by which the zone is ahead of UTC.
std::optional<int> parse_zone(std::string_view text) {
  take_one_of(text, " ");
  if (text == "Z" || text == "z" || text == "UTC") return 0;
  const int sign = text.starts_with('-') ? -1 : 1;
  if (!take_one_of(text, "+-")) return std::nullopt;
  for (const char* const format : {"%H:%M", "%H%M", "%H"}) {
    std::tm offset{};
    std::string_view rest = text;
    if (take_time_fields(rest, format, offset) && rest.empty()) return sign * seconds_of_day(offset);
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::uint64_t> parse_time_with_zone(std::string_view text) {
  std::tm date{};
  std::tm time{};
  if (!take_time_fields(text, "%Y-%m-%d", date) || !take_one_of(text, "Tt ")) return std::nullopt;
  if (!take_time_fields(text, "%H:%M", time)) return std::nullopt;
  int fraction_ms = 0;
  if (take_time_fields(text, ":%S", time) && take_one_of(text, ".,")) {
    const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
    if (digits.empty()) return std::nullopt;
    for (int weight = 100; const char digit : digits.substr(0, 3)) {
      fraction_ms += weight * (digit - '0');
      weight /= 10;
    }
    text.remove_prefix(digits.size());
  }
  const std::optional<int> zone_s = parse_zone(text);
  const int day = date.tm_mday;
  const std::time_t midnight_s = timegm(&date);  // this moves a day that does not exist into the next month
  if (!zone_s || date.tm_mday != day || time.tm_sec > 60) return std::nullopt;
  const std::int64_t time_ms = (midnight_s + seconds_of_day(time) - *zone_s) * 1000 + fraction_ms;
  return time_ms < 0 ? std::nullopt : std::optional(static_cast<std::uint64_t>(time_ms));
}

}  // namespace redraft::tools
