#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/store.h"

namespace redraft::replica {

// A cluster's settings start with the defaults of the release that bootstrapped it. If a later release changes a
// default, the cluster adopts the new value once, when its feature level rises to that release's, unless the setting
// was changed from the old default. This internal setting, which is not a directive, records the level up to which that
// has been done.
inline constexpr std::string_view kDefaultsLevel = "defaults-level";

// Returns the arguments of the kSetSetting entry to log when all members support `level`, or nothing if no entry is
// needed.
[[nodiscard]] std::vector<std::string> updated_defaults(const store::Store& store, std::uint8_t level);

}  // namespace redraft::replica
