#pragma once

#include <algorithm>
#include <cstdint>

#include "base/check.h"
#include "server/commands/feature_level.h"

namespace redraft::replica {

// The feature level that a group has reached: the highest in any entry that this node has seen, and at least the floor.
// It never falls, so a node whose release lacks it is refused.
class ClusterLevel {
 public:
  // Entries count before they are applied, because a new leader writes its first entry before it applies theirs.
  void note(std::uint8_t entry_level) { reached_ = std::max(reached_, std::min(entry_level, commands::kNewestLevel)); }
  [[nodiscard]] std::uint8_t reached() const { return reached_; }

  // Returns the level of a leader's next entry. `supported` is the highest level of all members, and `held` is the
  // directive feature-level-max.
  [[nodiscard]] std::uint8_t next(std::uint32_t supported, std::uint32_t held) const {
    ensure(reached_ >= commands::kFloorLevel && supported <= commands::kNewestLevel, "this release serves the level");
    const std::uint32_t allowed = held == 0 ? supported : std::min(supported, held);
    return std::max(reached_, static_cast<std::uint8_t>(allowed));
  }

 private:
  std::uint8_t reached_ = commands::kFloorLevel;
};

}  // namespace redraft::replica
