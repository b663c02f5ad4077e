#include "server/replica/metrics/secrets.h"

#include "server/commands/letter_case.h"
#include "server/commands/migrate.h"
#include "server/replica/settings/settings_table.h"

namespace redraft::replica {
namespace {

bool is_secret(const commands::Command& command, std::span<const std::string_view> arguments, std::size_t i) {
  using commands::CommandId;
  if (command.id == CommandId::kAuth) return i >= 1;
  if (command.id == CommandId::kAclSetuser) return i >= 2;
  if (command.id == CommandId::kMigrate) return commands::is_migrate_secret(arguments, i);
  if (command.id == CommandId::kConfigSet) {
    const Directive* const directive = i >= 3 && i % 2 == 1 ? find_directive(arguments[i - 1]) : nullptr;
    return directive != nullptr && directive->is(Directive::kSensitive);
  }
  const auto is_auth = [&](std::size_t at) { return commands::equals_ignoring_case(arguments[at], "auth"); };
  return (i >= 3 && is_auth(i - 1)) || (i >= 4 && is_auth(i - 2));
}

}  // namespace

bool may_have_secrets(const commands::Command& command) {
  using enum commands::CommandId;
  return command.id == kAuth || command.id == kAclSetuser || command.id == kMigrate || command.id == kConfigSet ||
         command.id == kHello;
}

std::vector<std::string_view> without_secrets(const commands::Command& command,
                                              std::span<const std::string_view> arguments, std::string_view marker) {
  std::vector<std::string_view> shown(arguments.begin(), arguments.end());
  if (!may_have_secrets(command)) return shown;
  for (std::size_t i = 1; i < shown.size(); ++i) {
    if (is_secret(command, arguments, i)) shown[i] = marker;
  }
  return shown;
}

}  // namespace redraft::replica
