#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace redraft::json {

// The fast path of `parse`, for what clients send most: a small array or object that is canonical already. Returns the
// depth of such a text. Returns nothing for any other text, and for rare forms that it leaves to the parser.
[[nodiscard]] std::optional<std::size_t> quick_check(std::string_view text);

}  // namespace redraft::json
