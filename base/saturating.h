#pragma once

#include <algorithm>
#include <cstdint>

namespace redraft {

[[nodiscard]] constexpr std::uint64_t minus_or_zero(std::uint64_t value, std::uint64_t less) {
  return value - std::min(value, less);
}

}  // namespace redraft
