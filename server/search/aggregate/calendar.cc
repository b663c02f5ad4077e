#include "server/search/aggregate/calendar.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <span>

#include "resp/number.h"
#include "server/search/syntax.h"

namespace redraft::search::aggregate {
namespace {

constexpr std::int64_t kDaySeconds = 86400;
constexpr auto kDayNames =
    std::to_array<std::string_view>({"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"});
constexpr auto kMonthNames =
    std::to_array<std::string_view>({"January", "February", "March", "April", "May", "June", "July", "August",
                                     "September", "October", "November", "December"});
constexpr auto kHalfDayNames = std::to_array<std::string_view>({"AM", "PM"});

std::int64_t floor_divide(std::int64_t number, std::int64_t divisor) {
  return (number - floor_modulo(number, divisor)) / divisor;
}

// Returns the days from 1970-01-01 to the first day of a month.
std::int64_t days_before(std::int64_t year, std::int64_t month) {
  constexpr std::array<std::int64_t, 12> kInCommonYear = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
  const auto leap_years_until = [](std::int64_t last) {
    return floor_divide(last, 4) - floor_divide(last, 100) + floor_divide(last, 400);
  };
  const std::int64_t leap_days = leap_years_until(month > 2 ? year : year - 1) - leap_years_until(1969);
  return (year - 1970) * 365 + leap_days + kInCommonYear.at(month - 1);
}

// Returns the pattern that a conversion stands for, or an empty string.
std::string_view expansion_of(char conversion) {
  switch (conversion) {
    case 'c':
      return "%a %b %e %H:%M:%S %Y";
    case 'D':
    case 'x':
      return "%m/%d/%y";
    case 'F':
      return "%Y-%m-%d";
    case 'h':
      return "%b";
    case 'n':
      return "\n";
    case 'r':
      return "%I:%M:%S %p";
    case 'R':
      return "%H:%M";
    case 't':
      return "\t";
    case 'T':
    case 'X':
      return "%H:%M:%S";
    default:
      return {};
  }
}

// Calls `literal(byte)` or `convert(conversion, flag)` for each item of a pattern, until one returns false. The flag
// is 0 if there is none. Expansions contain no further expansions, so the recursion has one level. With
// `copies_unknown`, a conversion that is incomplete or refused is passed to `literal` instead.
template <class Literal, class Convert>
bool visit_pattern(std::string_view pattern, const Literal& literal, const Convert& convert,
                   bool copies_unknown = false) {
  for (std::size_t at = 0; at < pattern.size(); ++at) {
    if (pattern[at] != '%') {
      if (!literal(pattern[at])) return false;
      continue;
    }
    const auto take_one_of = [&](std::string_view bytes) {
      return at + 1 < pattern.size() && bytes.contains(pattern[at + 1]) ? pattern[++at] : '\0';
    };
    const std::size_t begin = at;
    const char flag = take_one_of("-_0");
    take_one_of("EO");  // English has no alternative forms
    if (++at < pattern.size()) {
      const std::string_view expansion = expansion_of(pattern[at]);
      const bool accepted = !expansion.empty()   ? visit_pattern(expansion, literal, convert)
                            : pattern[at] == '%' ? literal('%')
                                                 : convert(pattern[at], flag);
      if (accepted) continue;
    }
    if (!copies_unknown) return false;
    for (const char byte : pattern.substr(begin, at + 1 - begin)) literal(byte);
  }
  return true;
}

std::optional<std::string> format_conversion(std::int64_t timestamp, char conversion, char flag) {
  const auto padded = [flag](std::int64_t number, std::size_t width, char usual_pad = '0') {
    const std::string digits = std::to_string(number);
    const char pad = flag == '_' ? ' ' : flag == '0' ? '0' : usual_pad;
    return std::string(flag == '-' ? 0 : width - std::min(width, digits.size()), pad).append(digits);
  };
  const CivilTime time = to_civil(timestamp);
  const std::int64_t weekday = day_of_week(timestamp);
  const std::int64_t days_since_monday = (weekday + 6) % 7;
  const std::int64_t thursday = timestamp + (3 - days_since_monday) * kDaySeconds;  // decides the ISO 8601 week
  switch (conversion) {
    case 'a':
      return std::string(kDayNames.at(weekday).substr(0, 3));
    case 'A':
      return std::string(kDayNames.at(weekday));
    case 'b':
      return std::string(kMonthNames.at(time.month - 1).substr(0, 3));
    case 'B':
      return std::string(kMonthNames.at(time.month - 1));
    case 'C':
      return padded(floor_divide(time.year, 100), 2);
    case 'd':
      return padded(time.day, 2);
    case 'e':
      return padded(time.day, 2, ' ');
    case 'g':
      return padded(floor_modulo(to_civil(thursday).year, 100), 2);
    case 'G':
      return padded(to_civil(thursday).year, 1);
    case 'H':
      return padded(time.hour, 2);
    case 'I':
      return padded((time.hour + 11) % 12 + 1, 2);
    case 'j':
      return padded(day_of_year(timestamp) + 1, 3);
    case 'k':
      return padded(time.hour, 2, ' ');
    case 'l':
      return padded((time.hour + 11) % 12 + 1, 2, ' ');
    case 'm':
      return padded(time.month, 2);
    case 'M':
      return padded(time.minute, 2);
    case 'p':
      return std::string(kHalfDayNames.at(time.hour / 12));
    case 'P':
      return ascii_lowercase(kHalfDayNames.at(time.hour / 12));
    case 's':
      return padded(timestamp, 1);
    case 'S':
      return padded(time.second, 2);
    case 'u':
      return padded(days_since_monday + 1, 1);
    case 'U':
      return padded((day_of_year(timestamp) + 7 - weekday) / 7, 2);
    case 'V':
      return padded(day_of_year(thursday) / 7 + 1, 2);
    case 'w':
      return padded(weekday, 1);
    case 'W':
      return padded((day_of_year(timestamp) + 7 - days_since_monday) / 7, 2);
    case 'y':
      return padded(floor_modulo(time.year, 100), 2);
    case 'Y':
      return padded(time.year, 1);
    case 'z':
      return "+0000";
    case 'Z':
      return "GMT";
    default:
      return std::nullopt;
  }
}

class TimeReader {
 public:
  TimeReader(std::string_view text, TimeRules rules) : rest_(text), rules_(rules) {
    if (rules == TimeRules::kRedis) time_ = {.year = 1900, .day = 0};
  }

  bool literal(char byte) {
    if (resp::is_space(byte)) skip_spaces();
    return resp::is_space(byte) || accept(byte);
  }

  bool convert(char conversion) {
    std::int64_t ignored = 0;
    switch (conversion) {
      case 'a':
      case 'A':
        return name(kDayNames, 0, ignored);
      case 'b':
      case 'B':
        return name(kMonthNames, 1, time_.month);
      case 'd':
      case 'e':
        return number(2, 1, 31, time_.day);
      case 'H':
      case 'k':
        return number(2, 0, 23, time_.hour);
      case 'I':
      case 'l':
        return number(2, 1, 12, clock_hour_);
      case 'j':
        return number(3, 1, 366, year_day_);
      case 'm':
        return number(2, 1, 12, time_.month);
      case 'M':
        return number(2, 0, 59, time_.minute);
      case 'p':
        return name(kHalfDayNames, 0, half_day_);
      case 's':
        return epoch_seconds();
      case 'S':
        return number(2, 0, 60, time_.second);
      case 'u':
      case 'w':
        return number(1, 0, 7, ignored);
      case 'y':
        return short_year();
      case 'Y':
        return number(4, 0, 9999, time_.year);
      case 'z':
        return zone_offset();
      case 'Z':
        return name(std::to_array<std::string_view>({"GMT", "UTC"}), 0, ignored);
      default:
        return false;
    }
  }

  std::int64_t timestamp() const {
    CivilTime time = time_;
    if (clock_hour_ != 0) time.hour = clock_hour_ % 12 + 12 * half_day_;
    if (year_day_ != 0) {
      time.month = 1;
      time.day = year_day_;
    }
    return to_timestamp(time) - (rules_ == TimeRules::kLegacy ? offset_seconds_ : 0);
  }

 private:
  void skip_spaces() {
    while (!rest_.empty() && resp::is_space(rest_.front())) rest_.remove_prefix(1);
  }

  bool accept(char byte) {
    if (!rest_.starts_with(byte)) return false;
    rest_.remove_prefix(1);
    return true;
  }

  bool number(std::size_t digits_max, std::int64_t min, std::int64_t max, std::int64_t& out) {
    skip_spaces();
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + std::min(digits_max, rest_.size()), out);
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return error == std::errc() && out >= min && out <= max;
  }

  // Accepts a whole name or its first three letters, in any case.
  bool name(std::span<const std::string_view> names, std::int64_t first, std::int64_t& out) {
    for (std::size_t i = 0; i < names.size(); ++i) {
      for (const std::string_view form : {names[i], names[i].substr(0, 3)}) {
        if (!is_word(rest_.substr(0, form.size()), form)) continue;
        rest_.remove_prefix(form.size());
        out = first + static_cast<std::int64_t>(i);
        return true;
      }
    }
    return false;
  }

  bool epoch_seconds() {
    std::int64_t seconds = 0;
    if (!number(resp::kIntegerTextMax, -kTimestampMax, kTimestampMax, seconds)) return false;
    time_ = to_civil(seconds);
    return true;
  }

  bool short_year() {
    if (!number(2, 0, 99, time_.year)) return false;
    time_.year += time_.year < 69 ? 2000 : 1900;
    return true;
  }

  // Accepts Z, +hh, +hhmm and +hh:mm.
  bool zone_offset() {
    skip_spaces();
    if (accept('Z')) return true;
    const bool east = accept('+');
    std::int64_t hours = 0;
    std::int64_t minutes = 0;
    if ((!east && !accept('-')) || !number(2, 0, 24, hours)) return false;
    const bool has_minutes = accept(':') || (!rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9');
    if (has_minutes && !number(2, 0, 59, minutes)) return false;
    offset_seconds_ = (east ? 60 : -60) * (hours * 60 + minutes);
    return true;
  }

  std::string_view rest_;
  TimeRules rules_;
  CivilTime time_;
  std::int64_t clock_hour_ = 0;  // from 1 to 12 if it was given
  std::int64_t half_day_ = 0;
  std::int64_t year_day_ = 0;  // from 1 if it was given
  std::int64_t offset_seconds_ = 0;
};

}  // namespace

CivilTime to_civil(std::int64_t timestamp) {
  constexpr std::int64_t kDaysIn400Years = 146097;
  const std::int64_t days = floor_divide(timestamp, kDaySeconds);
  const std::int64_t seconds = floor_modulo(timestamp, kDaySeconds);
  std::int64_t year = 1971 + floor_divide(days * 400, kDaysIn400Years);  // at most two years too late
  while (days_before(year, 1) > days) --year;
  std::int64_t month = std::min<std::int64_t>(12, (days - days_before(year, 1)) / 28 + 1);
  while (days_before(year, month) > days) --month;
  return {year, month, days - days_before(year, month) + 1, seconds / 3600, seconds / 60 % 60, seconds % 60};
}

std::int64_t to_timestamp(const CivilTime& time) {
  const std::int64_t days = days_before(time.year, time.month) + time.day - 1;
  return days * kDaySeconds + time.hour * 3600 + time.minute * 60 + time.second;
}

std::int64_t day_of_week(std::int64_t timestamp) {
  return floor_modulo(floor_divide(timestamp, kDaySeconds) + 4, 7);  // 1970-01-01 was a Thursday
}

std::int64_t day_of_year(std::int64_t timestamp) {
  return floor_divide(timestamp, kDaySeconds) - days_before(to_civil(timestamp).year, 1);
}

std::optional<std::string> format_timestamp(std::int64_t timestamp, std::string_view pattern, TimeRules rules) {
  std::string text;
  const auto literal = [&](char byte) {
    text.push_back(byte);
    return true;
  };
  const auto convert = [&](char conversion, char flag) {
    const std::optional<std::string> part = format_conversion(timestamp, conversion, flag);
    if (part) text.append(*part);
    return part.has_value();
  };
  if (!visit_pattern(pattern, literal, convert, rules == TimeRules::kRedis)) return std::nullopt;
  return text;
}

std::optional<std::int64_t> parse_timestamp(std::string_view text, std::string_view pattern, TimeRules rules) {
  TimeReader reader(text, rules);
  const auto literal = [&](char byte) { return reader.literal(byte); };
  const auto convert = [&](char conversion, char) { return reader.convert(conversion); };
  if (!visit_pattern(pattern, literal, convert)) return std::nullopt;
  return reader.timestamp();
}

}  // namespace redraft::search::aggregate
