#include "server/tools/utc_time.h"

#include <chrono>

namespace redraft::tools {
namespace {

// Parses the text of a timestamp from left to right. A mismatch is recorded, and `matched` reports it at the end.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : rest_(text) {}

  // Consumes the next character if it is one of `choices`.
  bool accept(std::string_view choices) {
    if (rest_.empty() || !choices.contains(rest_.front())) return false;
    rest_.remove_prefix(1);
    return true;
  }
  void expect(std::string_view choices) { valid_ = accept(choices) && valid_; }

  int number(int digits, int highest) {
    int value = 0;
    for (int i = 0; i < digits; ++i) value = value * 10 + digit();
    valid_ = valid_ && value <= highest;
    return value;
  }

  int fraction_ms() {
    int value = 100 * digit();
    for (int weight = 10; at_digit(); weight /= 10) value += weight * digit();
    return value;
  }

  // Returns the minutes by which the zone is ahead of UTC.
  int zone_minutes() {
    accept(" ");
    if (rest_ == "Z" || rest_ == "z" || rest_ == "UTC") {
      rest_ = {};
      return 0;
    }
    const int sign = rest_.starts_with('-') ? -1 : 1;
    expect("+-");
    const int hours = number(2, 23);
    return sign * (hours * 60 + (accept(":") || at_digit() ? number(2, 59) : 0));
  }

  [[nodiscard]] bool matched() const { return valid_ && rest_.empty(); }

 private:
  [[nodiscard]] bool at_digit() const { return !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9'; }
  int digit() {
    const int value = at_digit() ? rest_.front() - '0' : 0;
    expect("0123456789");
    return value;
  }

  std::string_view rest_;
  bool valid_ = true;
};

}  // namespace

std::optional<std::uint64_t> parse_time_with_zone(std::string_view text) {
  namespace chrono = std::chrono;
  TimeScanner scanner(text);
  const chrono::year year(scanner.number(4, 9999));
  scanner.expect("-");
  const int month = scanner.number(2, 12);
  scanner.expect("-");
  const chrono::year_month_day date = year / month / scanner.number(2, 31);
  scanner.expect("Tt ");
  chrono::milliseconds time = chrono::hours(scanner.number(2, 23));
  scanner.expect(":");
  time += chrono::minutes(scanner.number(2, 59));
  if (scanner.accept(":")) {
    time += chrono::seconds(scanner.number(2, 60));
    if (scanner.accept(".,")) time += chrono::milliseconds(scanner.fraction_ms());
  }
  time -= chrono::minutes(scanner.zone_minutes());
  if (!scanner.matched() || !date.ok()) return std::nullopt;
  time += chrono::sys_days(date).time_since_epoch();
  return time.count() < 0 ? std::nullopt : std::optional(static_cast<std::uint64_t>(time.count()));
}

}  // namespace redraft::tools
