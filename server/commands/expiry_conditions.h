#pragma once

#include <cstdint>
#include <optional>

namespace redraft::commands {

// The NX, XX, GT and LT options of the commands that set an expiry time (redis.io/commands/expire).
struct ExpiryConditions {
  bool only_without = false;
  bool only_with = false;
  bool only_later = false;
  bool only_earlier = false;

  [[nodiscard]] bool any() const { return only_without || only_with || only_later || only_earlier; }
  // Returns whether the conditions allow the change. Having no expiry time counts as an infinite TTL.
  [[nodiscard]] bool allow(std::optional<std::uint64_t> present, std::int64_t wanted) const {
    if (only_without && present) return false;
    if (only_with && !present) return false;
    const auto at = static_cast<std::int64_t>(present.value_or(0));
    if (only_later && (!present || wanted <= at)) return false;
    return !(only_earlier && present && wanted >= at);
  }
};

}  // namespace redraft::commands
