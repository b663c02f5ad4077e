#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/replica/disk/new_cluster.h"
#include "server/replica/lineage.h"

namespace redraft::tools {

using replica::Lineage;

// Returns the names of a new group that gets the data of the group `source`: its state of `restored_ms`, or without
// that time its log after a forced recovery.
[[nodiscard]] replica::NewNames names_of_successor(std::string_view source, std::optional<std::uint64_t> restored_ms);

}  // namespace redraft::tools
