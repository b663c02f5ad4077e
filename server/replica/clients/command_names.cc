#include "server/replica/clients/command_names.h"

#include <array>

#include "server/commands/letter_case.h"
#include "server/commands/renamed_commands.h"
#include "server/replica/proxy_link.h"

namespace redraft::replica {
Result<CommandNames> CommandNames::of(std::span<const std::pair<std::string, std::string>> renamed) {
  CommandNames names;
  for (const auto& [name, new_name] : renamed) {
    if (Status done = names.rename(name, new_name); !done) {
      return Error{ErrorCode::kInvalid, "rename-command " + name + ": " + done.error().message};
    }
  }
  return names;
}

Status CommandNames::rename(const std::string& name, const std::string& new_name) {
  const std::string own = own_name(commands::lowercase(name));
  if (own.empty()) return Error{ErrorCode::kInvalid, "No such command in rename-command"};
  renamed_[commands::lowercase(name)].clear();
  if (new_name.empty()) return Done{};
  if (!own_name(commands::lowercase(new_name)).empty())
    return Error{ErrorCode::kInvalid, "Target command name already exists"};
  renamed_[commands::lowercase(new_name)] = own;
  return Done{};
}

std::string CommandNames::own_name(const std::string& name) const {
  const auto found = renamed_.find(name);
  if (found != renamed_.end()) return found->second;
  const std::array<std::string_view, 1> word{name};
  return commands::find_command(word) == nullptr ? std::string() : name;
}

const commands::Command* CommandNames::find_renamed(Arguments& arguments,
                                                    std::vector<std::string_view>& storage) const {
  // The proxy port sends its own requests under their real names, and keeps its clients from sending those names.
  const bool is_of_proxy = arguments.size() > 2 && commands::equals_ignoring_case(arguments[1], "proxied");
  if (is_of_proxy && commands::equals_ignoring_case(arguments.front(), "client")) {
    return commands::find_command(arguments);
  }
  if (is_of_proxy && own_name(commands::lowercase(arguments.front())) == "client") return nullptr;
  return commands::find_renamed_command(renamed_, arguments, storage);
}

std::string CommandNames::unknown(Arguments arguments) const {
  std::string line;
  const auto found = renamed_.find(commands::lowercase(arguments.front()));
  if (found == renamed_.end() || !found->second.empty()) {
    commands::Unknown::append_error(arguments, line);
    return line;
  }
  // A command that rename-command has disabled is still in the command table, perhaps with subcommands. The error must
  // look like the one for any unknown command.
  std::vector<std::string_view> nameless(arguments.begin(), arguments.end());
  nameless.front() = {};
  commands::Unknown::append_error(nameless, line);
  return line.insert(line.find('\'') + 1, arguments.front());
}

}  // namespace redraft::replica
