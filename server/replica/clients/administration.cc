#include "server/replica/clients/administration.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <set>
#include <string>
#include <vector>

#include "base/json.h"
#include "server/commands/letter_case.h"
#include "server/replica/metrics/command_log.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/settings/shared_setting.h"

namespace redraft::replica {
namespace {

// Returns whether an ACL SETUSER rule grants or revokes permissions, judging by its first character or the whole word.
bool is_right(std::string_view rule) {
  constexpr std::string_view kMarks = "+-~%&(";
  constexpr auto kWords =
      std::to_array<std::string_view>({"on", "off", "nopass", "reset", "resetpass", "resetkeys", "resetchannels",
                                       "allkeys", "allchannels", "allcommands", "nocommands", "clearselectors"});
  if (!rule.empty() && kMarks.contains(rule.front())) return true;
  return std::ranges::any_of(kWords, [&](auto word) { return commands::equals_ignoring_case(rule, word); });
}

bool may_be_read(const commands::Command& command, std::span<const std::string_view> arguments, std::size_t i) {
  if (command.id == commands::CommandId::kAclSetuser) return i < 3 || is_right(arguments[i]);
  if (command.id != commands::CommandId::kConfigSet) return true;
  const bool is_value = i % 2 == 1;
  const std::size_t pair = is_value ? i - 1 : i;
  if (commands::equals_ignoring_case(arguments[pair], kFromConfig))
    return !is_value || find_directive(arguments[i]) != nullptr;
  const Directive* const directive = find_directive(arguments[pair]);
  return directive != nullptr && !(is_value && directive->is(Directive::kSensitive));
}

std::string command_name(std::string_view name) {
  std::string text(name);
  for (char& letter : text) letter = letter == '|' ? ' ' : static_cast<char>(std::toupper(letter));
  return text;
}

}  // namespace

void log_administration(Host& host, const Session& session, const commands::Command& command,
                        std::span<const std::string_view> arguments) {
  if (!command.is(commands::kAdmin) || !command.has(commands::kInServerLog)) return;
  std::vector<std::string_view> shown;
  for (std::size_t i = command.name.contains('|') ? 2 : 1; i < arguments.size(); ++i) {
    shown.push_back(may_be_read(command, arguments, i) ? arguments[i] : "(redacted)");
  }
  std::string line =
      fmt::format("User {} at {} asks for {}", session.user, session.address().peer, command_name(command.name));
  for (const std::string& argument : local::CommandLog::shorten(shown)) {
    const bool plain = !argument.empty() && argument.find_first_of(" \"\\") == std::string::npos;
    line += ' ' + (plain ? argument : Json().text(argument).result());
  }
  host.log(LogLevel::kNotice, line);
  std::set<const Directive*> seen;
  for (std::size_t i = 2; command.id == commands::CommandId::kConfigSet && i < arguments.size(); i += 2) {
    const Directive* const directive = find_directive(arguments[i]);
    // CONFIG SET fails at an unknown or repeated directive.
    if (directive == nullptr || !seen.insert(directive).second) break;
    if (directive->is(Directive::kEffect)) continue;
    host.log(LogLevel::kWarning, fmt::format("CONFIG SET: '{}' {}", directive->name, no_effect_note(directive->name)));
  }
}

void log_flush(Host& host, const Session& session, const commands::Command& command, std::string_view verb) {
  host.log(LogLevel::kNotice,
           fmt::format("User {} at {} {} {}{}", session.user, session.address().peer, verb, command_name(command.name),
                       session.name.empty() ? "" : " (client name " + session.name + ")"));
}

}  // namespace redraft::replica
