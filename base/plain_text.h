#pragma once

#include <string>
#include <string_view>

namespace redraft {

// Converts arbitrary bytes to valid UTF-8. Invalid bytes and control characters are escaped as \xHH.
[[nodiscard]] std::string plain_text(std::string_view bytes);

}  // namespace redraft
