#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace redraft::tools {

// Parses an RFC 3339 time into milliseconds since 1970, rounding down. Also accepts the variants that date(1) and
// databases print: a space for the T or before the zone, no seconds, a decimal comma, and the zones UTC, +01 and +0100.
// Returns nothing for a time without a zone, one before 1970, and a date that does not exist.
[[nodiscard]] std::optional<std::uint64_t> parse_time_with_zone(std::string_view text);

}  // namespace redraft::tools
