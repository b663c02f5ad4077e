#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/json/budget.h"

namespace redraft::json {

struct Parsed {
  std::string_view text;  // canonical; `Value(text)` views it
  std::size_t depth = 0;  // of the deepest array or object; 0 for a scalar
};

// Checks JSON text (RFC 8259) and converts it to canonical text. The result views `text` if that is canonical already,
// and `scratch` otherwise. An error's message says what is wrong and where, and has no error code. The budget only
// provides yield points, because the work is linear in the text.
[[nodiscard]] Result<Parsed> parse(std::string_view text, std::string& scratch, Budget* budget = nullptr);

}  // namespace redraft::json
