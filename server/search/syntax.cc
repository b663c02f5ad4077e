#include "server/search/syntax.h"

#include <array>
#include <charconv>
#include <cmath>

#include "base/text.h"
#include "resp/number.h"

namespace redraft::search {
namespace {

constexpr auto kLanguages = std::to_array<std::string_view>(
    {"arabic",  "armenian", "basque",     "catalan", "danish",    "dutch",      "english",
     "finnish", "french",   "german",     "greek",   "hindi",     "hungarian",  "indonesian",
     "irish",   "italian",  "lithuanian", "nepali",  "norwegian", "portuguese", "romanian",
     "russian", "serbian",  "spanish",    "swedish", "tamil",     "turkish",    "yiddish"});

}  // namespace

std::string ascii_lowercase(std::string_view text) {
  std::string lower(text);
  std::ranges::transform(lower, lower.begin(), ascii_lower);
  return lower;
}

std::string_view trim_spaces(std::string_view text) {
  return trim(text, resp::is_space);
}

std::optional<double> parse_number(std::string_view text) {
  constexpr std::size_t kNumberBytesMax = 1024;
  if (text.empty() || text.size() > kNumberBytesMax) return std::nullopt;
  std::int32_t whole = 0;
  const auto [whole_end, whole_error] = std::from_chars(text.data(), text.data() + text.size(), whole);
  if (whole_error == std::errc() && whole_end == text.data() + text.size() && whole != 0) return whole;
  // from_chars is several times faster than strtod, but reads neither a plus sign nor hexadecimal digits.
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc() && end == text.data() + text.size() && !std::isnan(number)) return number;
  return resp::parse_double(text);
}

std::optional<std::size_t> parse_count(std::string_view text) {
  const std::optional<std::int64_t> number = resp::parse_int64(text);
  if (!number || *number < 0) return std::nullopt;
  return static_cast<std::size_t>(*number);
}

std::string number_text(double number) {
  std::array<char, resp::kDoubleTextMax> text{};
  return {text.data(), resp::format_double(number, text.data())};
}

Result<Arguments> take_counted(Arguments arguments, std::size_t& at, std::string_view option, std::size_t count_max) {
  const std::optional<std::size_t> count = at < arguments.size() ? parse_count(arguments[at]) : std::nullopt;
  if (!count) return bad_arguments_for(option, "expected a count");
  if (*count > arguments.size() - at - 1)
    return bad_arguments_for(option, "fewer arguments follow than the count says");
  if (*count > count_max) return over_limit(option, count_max, "arguments");
  const Arguments words = arguments.subspan(at + 1, *count);
  at += 1 + *count;
  return words;
}

Result<std::string> parse_language(std::string_view text) {
  if (is_word(text, "chinese")) return unsupported_feature("LANGUAGE chinese");
  const std::string_view language = find_word(text, kLanguages);
  if (language.empty()) return invalid_input("Invalid language " + quoted_excerpt(text));
  return std::string(language);
}

std::string quoted_excerpt(std::string_view text) {
  return std::string("`").append(text.substr(0, 128)).append("`");
}

Error bad_arguments_for(std::string_view option, std::string_view reason) {
  return invalid_input(std::string("Bad arguments for ").append(option).append(": ").append(reason));
}

Error unsupported_feature(std::string_view feature) {
  return {ErrorCode::kUnsupported, std::string("ERR ").append(feature).append(" is not supported")};
}

Error over_limit(std::string_view subject, std::size_t limit, std::string_view unit) {
  std::string message("ERR ");
  message.append(subject).append(" exceeds the limit of ").append(std::to_string(limit)).append(" ").append(unit);
  return {ErrorCode::kUnsupported, message};
}

}  // namespace redraft::search
