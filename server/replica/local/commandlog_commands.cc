#include <algorithm>
#include <array>

#include "resp/number.h"
#include "server/commands/table/monitoring.h"
#include "server/replica/local/handlers.h"
#include "server/replica/metrics/command_log.h"

// The COMMANDLOG and SLOWLOG commands. SLOWLOG shows one of COMMANDLOG's logs.

namespace redraft::replica::local {

namespace {

using LogKind = CommandLog::Kind;

std::optional<LogKind> kind_argument(LocalContext& context, std::size_t i) {
  for (std::size_t kind = 0; kind < CommandLog::kKinds.size(); ++kind) {
    if (argument_is(context, i, CommandLog::kKinds[kind])) return static_cast<LogKind>(kind);
  }
  context.reply.error("ERR type should be one of the following: slow, large-request, large-reply");
  return std::nullopt;
}

// Parses a count, where -1 means all entries.
std::optional<std::int64_t> count_argument(LocalContext& context, std::size_t i) {
  const std::optional<std::int64_t> count = resp::parse_int64(context.arguments[i]);
  if (count && *count >= -1) return count;
  context.reply.error("ERR count should be greater than or equal to -1");
  return std::nullopt;
}

void answer_entries(LocalContext& context, LogKind kind, std::int64_t count) {
  const std::deque<CommandLog::Entry>& entries = context.actions.command_log(kind).entries();
  const std::size_t shown = count < 0 ? entries.size() : std::min(entries.size(), static_cast<std::size_t>(count));
  context.reply.array(shown);
  for (std::size_t i = 0; i < shown; ++i) {
    const CommandLog::Entry& entry = entries[i];
    context.reply.array(6);
    for (const std::uint64_t number : {entry.id, entry.time_s, entry.cost}) {
      context.reply.integer(static_cast<std::int64_t>(number));
    }
    context.reply.array(entry.arguments.size());
    for (const std::string& argument : entry.arguments) context.reply.bulk(argument);
    context.reply.bulk(entry.peer);
    context.reply.bulk(entry.client_name);
  }
}

void answer_length(LocalContext& context, LogKind kind) {
  context.reply.integer(static_cast<std::int64_t>(context.actions.command_log(kind).entries().size()));
}

void reset(LocalContext& context, LogKind kind) {
  context.actions.command_log(kind).clear();
  context.reply.ok();
}

}  // namespace

void commandlog_get(LocalContext& context) {
  const std::optional<std::int64_t> count = count_argument(context, 2);
  if (!count) return;
  if (const std::optional<LogKind> kind = kind_argument(context, 3)) answer_entries(context, *kind, *count);
}

void commandlog_len(LocalContext& context) {
  if (const std::optional<LogKind> kind = kind_argument(context, 2)) answer_length(context, *kind);
}

void commandlog_reset(LocalContext& context) {
  if (const std::optional<LogKind> kind = kind_argument(context, 2)) reset(context, *kind);
}

void commandlog_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "GET <count> <type>",
      "    The newest <count> entries of the log of that type, -1 for all of them. Each has",
      "    id, timestamp, microseconds or bytes, arguments, client IP and port, client name.",
      "LEN <type>",
      "    How many entries it has.",
      "RESET <type>",
      "    Empties it.",
      "Types: slow, large-request, large-reply.",
  });
  answer_help(context, "COMMANDLOG", kLines);
}

void slowlog_get(LocalContext& context) {
  if (context.arguments.size() > 3) {
    return context.reply.error("ERR wrong number of arguments for 'slowlog|get' command");
  }
  const std::optional<std::int64_t> count = context.arguments.size() == 3 ? count_argument(context, 2) : 10;
  if (count) answer_entries(context, LogKind::kSlow, *count);
}

void slowlog_len(LocalContext& context) {
  answer_length(context, LogKind::kSlow);
}

void slowlog_reset(LocalContext& context) {
  reset(context, LogKind::kSlow);
}

void slowlog_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "GET [<count>]",
      "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
      "    Entries are made of:",
      "    id, timestamp, time in microseconds, arguments array, client IP and port,",
      "    client name",
      "LEN",
      "    Return the length of the slowlog.",
      "RESET",
      "    Reset the slowlog.",
  });
  answer_help(context, "SLOWLOG", kLines);
}

}  // namespace redraft::replica::local
