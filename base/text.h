#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

namespace redraft {

// Returns the text before the first separator, or all of it. Removes that and the separator from `text`.
constexpr std::string_view take_until(std::string_view& text, std::string_view separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + separator.size()));
  return part;
}

// Returns the parts between the separators, without the empty ones.
[[nodiscard]] inline std::vector<std::string_view> split(std::string_view text, std::string_view separator = " ") {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    if (const std::string_view part = take_until(text, separator); !part.empty()) parts.push_back(part);
  }
  return parts;
}

[[nodiscard]] constexpr bool is_line_space(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

// Removes the characters for which `is_space` holds from both ends.
[[nodiscard]] constexpr std::string_view trim(std::string_view text, bool (*is_space)(char) = is_line_space) {
  while (!text.empty() && is_space(text.back())) text.remove_suffix(1);
  while (!text.empty() && is_space(text.front())) text.remove_prefix(1);
  return text;
}

}  // namespace redraft
