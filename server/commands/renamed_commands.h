#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/commands/letter_case.h"
#include "server/store/script_inputs.h"

namespace redraft::commands {

// Returns the command that a client or a script means under these names, or nullptr. On success `arguments` start with
// the command's real name, and may point into `storage`.
[[nodiscard]] inline const Command* find_renamed_command(const store::RenamedCommands& renamed,
                                                         std::span<const std::string_view>& arguments,
                                                         std::vector<std::string_view>& storage) {
  const auto found = renamed.find(lowercase(arguments.front()));
  if (found == renamed.end()) return find_command(arguments);
  if (found->second.empty()) return nullptr;
  storage.assign(arguments.begin(), arguments.end());
  storage.front() = found->second;
  arguments = storage;
  return find_command(arguments);
}

}  // namespace redraft::commands
