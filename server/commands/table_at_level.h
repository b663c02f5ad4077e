#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "resp/writer.h"
#include "server/commands/command.h"
#include "server/commands/docs.h"
#include "server/commands/feature_level.h"

// The command table as the release of a feature level had it. A script can store what it learns from the table, through
// COMMAND or through an error, so the level of its entry decides and not the build.

namespace redraft::commands {

// The highest command id of each released level, beginning with the first. Ids only rise.
inline constexpr auto kLastCommandIds = std::to_array<std::uint16_t>({482, 541, 634, 660, 660, 660});
static_assert(kLastCommandIds.size() == kNewestLevel - 1, "a released level lacks its highest command id");

// Unlike the `level` of a record, this also covers the commands that a node answers by itself at any level.
[[nodiscard]] inline bool exists_at(const Command& command, std::uint8_t level) {
  return level >= kNewestLevel ||
         (level >= kFirstLevel && static_cast<std::uint16_t>(command.id) <= kLastCommandIds[level - 1U]);
}

// Returns nullptr if `command` is null or does not exist at the level.
[[nodiscard]] inline const Command* if_exists_at(const Command* command, std::uint8_t level) {
  return command != nullptr && exists_at(*command, level) ? command : nullptr;
}

// `command` is a copy, which the table's functions do not accept.
struct CommandAtLevel {
  Command command;
  CommandDocs docs;
};
// Below the third level, only `tips` and `keys` of the documentation are those of the release.
[[nodiscard]] CommandAtLevel describe_at(const Command& command, std::uint8_t level);

[[nodiscard]] inline bool arity_fits_at(const Command& command, std::size_t count, std::uint8_t level) {
  return level >= kNewestLevel ? arity_fits(command, count) : arity_fits(describe_at(command, level).command, count);
}

// Answers a HELP subcommand that scripts can call. The lines about HELP itself are added to `lines`.
void answer_help(std::span<const std::string_view> lines, std::uint8_t level, resp::Writer& reply);

}  // namespace redraft::commands
