#pragma once

#include <optional>
#include <string>
#include <string_view>

// Redis stores an array element as a double if the double's two lowest bits are zero and printing it gives the element
// back. That choice shows in RDB payloads and in the precision of AROP, so these functions repeat it exactly.
namespace redraft::commands {

// Returns the double that Redis stores for `text`, if it stores one.
[[nodiscard]] std::optional<double> as_array_double(std::string_view text);
// Returns the element that a stored double stands for.
[[nodiscard]] std::string array_double_text(double value);

}  // namespace redraft::commands
