#pragma once

#include <cstdint>
#include <string>

namespace redraft {

// Formats milliseconds since 1970 as 2026-01-31T12:00:00.000Z.
[[nodiscard]] std::string format_utc(std::uint64_t time_ms);

}  // namespace redraft
