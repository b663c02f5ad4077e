#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "server/json/long_text.h"

namespace redraft::json {

// Functions that step over one token of canonical text. They never read at or after `end`. In a long string they yield
// through the budget, which may be null, and charge nothing.

// Returns the position after the string whose opening quote is at `at`, or `end` if the string is not closed.
[[nodiscard]] inline const char* skip_string(const char* at, const char* end, const Budget* budget) {
  ++at;  // and never between a backslash and what it escapes
  for (const char* yielded = at; at != end;) {
    const std::size_t size = std::min(static_cast<std::size_t>(end - at), kSliceBytes);
    const auto* const quote = static_cast<const char*>(std::memchr(at, '"', size));
    const char* const stop = quote != nullptr ? quote : at + size;
    const char* backslashes = stop;
    while (backslashes != at && backslashes[-1] == '\\') --backslashes;
    const bool is_escaped = (stop - backslashes) % 2 != 0;
    if (quote != nullptr && !is_escaped) return quote + 1;
    at = is_escaped && stop != end ? stop + 1 : stop;
    if (budget != nullptr && static_cast<std::size_t>(at - yielded) >= kSliceBytes) {
      budget->yield();
      yielded = at;
    }
  }
  return end;
}

[[nodiscard]] inline const char* skip_scalar(const char* at, const char* end, const Budget* budget) {
  if (*at == '"') return skip_string(at, end, budget);
  while (at != end && *at != ',' && *at != ']' && *at != '}') ++at;
  return at;
}

}  // namespace redraft::json
