#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace redraft::redis_link {

// Returns the value of a field in the text of INFO, or an empty string.
[[nodiscard]] inline std::string info_field(std::string_view info, std::string_view name) {
  const std::size_t at = info.find("\n" + std::string(name) + ":");
  if (at == std::string_view::npos) return {};
  const std::string_view rest = info.substr(at + name.size() + 2);
  return std::string(rest.substr(0, rest.find('\r')));
}

}  // namespace redraft::redis_link
