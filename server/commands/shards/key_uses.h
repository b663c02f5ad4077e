#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/commands/command.h"

namespace redraft::commands {

// Applies the facts Split and KeyUse (command_facts.h) to a command's arguments. `positions` are those of all its keys.

struct Excerpt;

// Returns true for a write that each shard can run on its own keys, whatever the other keys hold.
[[nodiscard]] inline bool is_split_write(const Command& command) {
  return command.is(kWrite) && (command.split == Split::kByKey || command.split == Split::kByPair);
}

// Returns false if a key lacks the value, path or id that belongs to it. Such a command only replies with an error.
[[nodiscard]] bool is_divisible(const Command& command, std::span<const std::string_view> arguments,
                                std::span<const std::uint32_t> positions);
// Returns a divisible command with only the keys at `kept`, which must be one key if the command counts its keys.
[[nodiscard]] std::vector<std::string_view> with_keys(const Command& command,
                                                      std::span<const std::string_view> arguments,
                                                      std::span<const std::uint32_t> positions,
                                                      std::span<const std::uint32_t> kept);

// Returns the use of the key at `position`. It is never kNamedEnd.
[[nodiscard]] KeyUse use_of_key(const Command& command, std::span<const std::string_view> arguments,
                                std::span<const std::uint32_t> positions, std::uint32_t position);
// Returns the types of which the command may use more than the type, as in Excerpt::whole_types.
[[nodiscard]] std::uint32_t types_used_by(const Command& command);
// Returns the inputs of an intersection or difference whose members are the only ones that matter in the other inputs.
[[nodiscard]] std::vector<std::string_view> limiting_inputs(const Command& command,
                                                            std::span<const std::string_view> arguments);
// Extends the excerpt by the elements that a use of kNamed, kHead or kTail needs.
void add_elements(Excerpt& excerpt, KeyUse use, const Command& command, std::span<const std::string_view> arguments,
                  std::span<const std::uint32_t> positions);
// Extends the excerpt by the members that ZRANGESTORE or GEOSEARCHSTORE selects from its source in `db`.
void add_selection(Excerpt& excerpt, const Command& command, std::span<const std::string_view> arguments,
                   std::uint32_t db);

}  // namespace redraft::commands
