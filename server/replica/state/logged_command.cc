#include "server/replica/state/logged_command.h"

#include <array>

#include "base/plain_text.h"
#include "server/commands/command.h"
#include "server/replica/state/once.h"
#include "server/replica/state/session_marks.h"

namespace redraft::replica {

using commands::CommandId;

std::optional<LoggedCommand> LoggedCommand::read(std::string_view commands, std::uint64_t position) {
  CommandReader reader(commands);
  LoggedCommand command;
  for (std::uint64_t i = 0; i <= position; ++i) {
    if (!reader.next(command.header, command.arguments)) return std::nullopt;
  }
  static_cast<void>(take_mark(command.header));
  static_cast<void>(take_id(command.header, command.arguments));
  return command;
}

void LoggedCommand::for_each_request(const std::function<void(std::span<const std::string_view>)>& visit) const {
  if (header.id != CommandId::kTransaction || arguments.size() < 3) return visit(arguments);
  visit(std::array<std::string_view, 1>{"MULTI"});
  CommandReader reader(arguments[2]);
  for (LoggedCommand queued; reader.next(queued.header, queued.arguments);) visit(queued.arguments);
  visit(std::array<std::string_view, 1>{"EXEC"});
}

std::string LoggedCommand::describe() const {
  constexpr std::size_t kArgumentShownMax = 64;
  constexpr std::size_t kLineShownMax = 512;
  if (header.id == CommandId::kFragment) return "a command of " + std::to_string(header.details[0]) + " bytes";
  std::string line;
  for_each_request([&](std::span<const std::string_view> words) {
    for (std::size_t i = 0; i < words.size() && line.size() <= kLineShownMax; ++i) {
      if (!line.empty()) line += i == 0 ? "; " : " ";
      line += plain_text(words[i].substr(0, kArgumentShownMax));
      if (words[i].size() > kArgumentShownMax) line += "...";
    }
  });
  return line.size() > kLineShownMax ? line + " ..." : line;
}

std::string_view logged_name(CommandId id) {
  switch (id) {
    case CommandId::kTransaction:
      return "exec";
    case CommandId::kSetSetting:
      return "config|set";
    case CommandId::kChangeUsers:
      return "acl";
    case CommandId::kCatalog:
      return "(catalog)";
    case CommandId::kSearchChange:
      return "(search index)";
    case CommandId::kMoveJobs:
      return "(slot moves)";
    case CommandId::kDropMigrated:
      return "migrate";
    case CommandId::kPopulate:
      return "debug|populate";
    case CommandId::kPoison:
      return "debug|poison";
    case CommandId::kSkip:
      return "(skip)";
    case CommandId::kShardStep:
      return "(cross-shard step)";
    case CommandId::kShardCommit:
      return "(cross-shard commit)";
    case CommandId::kFragment:
      return "(fragment)";
    case CommandId::kProxySession:
      return "(proxy session)";
    case CommandId::kScriptInputs:
      return "(script inputs)";
    case CommandId::kShardMessages:
      return "(forwarded messages)";
    case CommandId::kEvict:
      return "(eviction)";
    case CommandId::kUnblockWaiter:
      return "(unblock)";
    case CommandId::kAudit:
    case CommandId::kAuditResult:
      return "(audit)";
    default:
      const commands::Command* command = commands::find_command(id);
      return command != nullptr ? command->name : "(internal)";
  }
}

}  // namespace redraft::replica
