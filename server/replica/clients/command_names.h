#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/commands/command.h"
#include "server/store/script_inputs.h"

namespace redraft::replica {

// Maps the command names that this node's clients use to the real ones, following rename-command in redis.conf. The
// log and ACL rules always use the real names.
class CommandNames {
 public:
  using Arguments = std::span<const std::string_view>;

  // Builds the mapping from the rename-command lines, in order. Each line replaces a name with a new one, or removes
  // it. Errors use Redis's wording.
  [[nodiscard]] static Result<CommandNames> of(std::span<const std::pair<std::string, std::string>> renamed);

  // Returns the command that a client means, or nullptr. On success `arguments` start with the command's real name, and
  // may point into `storage`.
  [[nodiscard]] const commands::Command* find(Arguments& arguments, std::vector<std::string_view>& storage) const {
    return renamed_.empty() ? commands::find_command(arguments) : find_renamed(arguments, storage);
  }
  // Returns the error for a command that was not found or lacks its subcommand.
  [[nodiscard]] std::string unknown(Arguments arguments) const;
  [[nodiscard]] const store::RenamedCommands& renamed() const { return renamed_; }

 private:
  [[nodiscard]] Status rename(const std::string& name, const std::string& new_name);
  [[nodiscard]] const commands::Command* find_renamed(Arguments& arguments,
                                                      std::vector<std::string_view>& storage) const;
  // Returns the real name for `name`, or an empty string if no command has that name on this node.
  [[nodiscard]] std::string own_name(const std::string& name) const;

  store::RenamedCommands renamed_;
};

}  // namespace redraft::replica
