#pragma once

#include <cstddef>
#include <cstdint>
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
// provides yield points: its steps depend on the library's sorting, so it must not be one that limits a write.
// Numbers can make the result longer than `text`. The error is `too_much_memory` if it grows by more than `growth_max`.
[[nodiscard]] Result<Parsed> parse(std::string_view text, std::string& scratch, Budget* budget = nullptr,
                                   std::uint64_t growth_max = kNoMemoryMax);

// Checks text that was stored as canonical, so that a corrupt copy cannot mislead a `Value`. It is faster than `parse`
// because it does not convert doubles.
[[nodiscard]] bool is_intact(std::string_view canonical, Budget* budget = nullptr);

inline constexpr std::size_t kNumberLengthMax = 64 << 10;  // bytes; a number is converted without a yield

inline constexpr std::string_view kTooDeep = "recursion limit exceeded: a document may be 128 levels deep";
inline constexpr std::string_view kTooLarge = "the document would exceed 512 MiB";

}  // namespace redraft::json
