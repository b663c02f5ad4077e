#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

// The groups whose place this one has taken by a recovery or a restore (docs/internals/shard-map.md, "Replaced
// groups"). Both settings are lists of group ids in hex, each followed by a space. No entry's effect depends on them.

namespace redraft::replica {

// The tool writes this list. The new group's first leader moves it to the other one before it serves.
inline constexpr std::string_view kGroupsToReplace = "pending-replaced-groups";
// The prefix makes every release from feature level 4 on copy the list to shards that join later.
inline constexpr std::string_view kReplacedGroups = "all-nodes:replaced-groups";

// Returns what CLIENT LASTINDEX adds to a fencing token. The lost end of a replaced group's log has given out tokens
// too, and the new ones must be higher.
[[nodiscard]] inline std::uint64_t token_offset(std::string_view replaced_groups) {
  constexpr std::uint64_t kTokensPerGroup = 1'000'000'000'000;
  return static_cast<std::uint64_t>(std::ranges::count(replaced_groups, ' ')) * kTokensPerGroup;
}

}  // namespace redraft::replica
