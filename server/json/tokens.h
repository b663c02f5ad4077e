#pragma once

#include <cstring>

namespace redraft::json {

// Functions that step over one token of canonical text. They never read at or after `end`.

// Returns the position after the string whose opening quote is at `at`, or `end` if the string is not closed.
[[nodiscard]] inline const char* skip_string(const char* at, const char* end) {
  for (const char* from = at + 1;;) {
    const auto* const quote = static_cast<const char*>(std::memchr(from, '"', static_cast<std::size_t>(end - from)));
    if (quote == nullptr) return end;
    const char* backslashes = quote;
    while (backslashes[-1] == '\\') --backslashes;
    from = quote + 1;
    if ((quote - backslashes) % 2 == 0) return from;
  }
}

[[nodiscard]] inline const char* skip_scalar(const char* at, const char* end) {
  if (*at == '"') return skip_string(at, end);
  while (at != end && *at != ',' && *at != ']' && *at != '}') ++at;
  return at;
}

}  // namespace redraft::json
