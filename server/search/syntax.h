#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/search/request.h"

namespace redraft::search {

// Helpers for parsing the arguments of search commands. None depends on the locale or on Unicode tables.

[[nodiscard]] constexpr char ascii_lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
}
[[nodiscard]] std::string ascii_lowercase(std::string_view text);
// Compares without regard to the case of ASCII letters.
[[nodiscard]] inline bool is_word(std::string_view text, std::string_view word) {
  return std::ranges::equal(text, word, {}, ascii_lower, ascii_lower);
}
// Returns the element of `words` that `text` spells, or an empty view.
template <class Words>
[[nodiscard]] std::string_view find_word(std::string_view text, const Words& words) {
  for (const std::string_view word : words) {
    if (is_word(text, word)) return word;
  }
  return {};
}
[[nodiscard]] std::string_view trim_spaces(std::string_view text);

// Accepts infinities, and refuses NaN.
[[nodiscard]] std::optional<double> parse_number(std::string_view text);
[[nodiscard]] std::optional<std::size_t> parse_count(std::string_view text);
[[nodiscard]] std::string number_text(double number);
// Reads a count at `arguments[at]` and that many words, and moves `at` past them.
[[nodiscard]] Result<Arguments> take_counted(Arguments arguments, std::size_t& at, std::string_view option,
                                             std::size_t count_max);
// Returns the name of a supported stemming language in lower case.
[[nodiscard]] Result<std::string> parse_language(std::string_view text);

// Returns the start of a client's text in backquotes, for an error message.
[[nodiscard]] std::string quoted_excerpt(std::string_view text);
[[nodiscard]] Error bad_arguments_for(std::string_view option, std::string_view reason);
[[nodiscard]] Error unsupported_feature(std::string_view feature);
[[nodiscard]] Error over_limit(std::string_view subject, std::size_t limit, std::string_view unit);

// Subtracts `cost` from `steps`, down to 0.
inline void charge_steps(std::size_t& steps, std::size_t cost) {
  steps -= std::min(steps, cost);
}

}  // namespace redraft::search
