#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/store.h"

namespace redraft::replica {

// The name of an internal setting (not a directive) that records the feature level whose defaults the cluster uses. A
// cluster's settings start with the defaults of the release that bootstrapped it. If a later release changes a default,
// the cluster adopts the new value once, when it reaches that release's feature level, unless the setting was changed
// from the old default.
inline constexpr std::string_view kDefaultsLevel = "defaults-level";

// Returns the arguments of the kSetSetting entry to log when all members support `level`, or nothing if no entry is
// needed. From level 4 on, an entry is also needed while the state holds a plain requirepass, which any such entry
// replaces with its hash. A setting that the leader's configuration names keeps its value.
[[nodiscard]] std::vector<std::string> updated_defaults(
    const store::Store& store, std::uint8_t level, const std::function<bool(std::string_view)>& is_configured = {});

// Returns the arguments of the kSetSetting entry that marks the node settings which a restore has kept.
[[nodiscard]] std::vector<std::string> restored_settings(const store::Store& store);

}  // namespace redraft::replica
