#include "server/tools/archive_dump.h"

#include <fmt/core.h>
#include <algorithm>
#include <cstdint>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "base/format_utc.h"
#include "resp/number.h"
#include "server/commands/command.h"
#include "server/commands/letter_case.h"
#include "server/replica/disk/archive.h"
#include "server/replica/settings_file.h"
#include "server/replica/state/logged_command.h"
#include "server/replica/state/once.h"

namespace redraft::tools {
namespace {

using commands::CommandId;

// Joins the words as they would be typed into redis-cli.
std::string command_line(std::span<const std::string_view> words) {
  constexpr std::size_t kShownMax = 128;
  const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '"' && c != '\'' && c != '\\'; };
  std::string line;
  for (const std::string_view word : words) {
    const std::string_view shown = word.substr(0, kShownMax);
    if (!line.empty()) line += ' ';
    line += !shown.empty() && std::ranges::all_of(shown, is_plain) ? std::string(shown) : replica::quoted(shown);
    if (word.size() > kShownMax) line += fmt::format("...({} bytes)", word.size());
  }
  return line;
}

// Removes the arguments that may contain a password. Such commands reach the Raft log as part of a transaction.
std::span<const std::string_view> before_passwords(std::span<const std::string_view> words) {
  const commands::Command* const command = commands::find_command(words);
  const CommandId id = command != nullptr ? command->id : CommandId::kNone;
  if (id == CommandId::kAuth || id == CommandId::kHello || id == CommandId::kMigrate) return words.first(1);
  const bool changes = id == CommandId::kAclSetuser || id == CommandId::kAclLoad || id == CommandId::kConfigSet;
  return changes && words.size() > 3 ? words.first(3) : words;
}

// Prints the commands of consecutive log entries.
class EntryPrinter {
 public:
  explicit EntryPrinter(const std::function<void(std::string_view)>& print) : print_(print) {}

  void print(const raft::Entry& entry) {
    const bool has_commands = entry.type != raft::EntryType::kConfiguration;
    const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
    if (has_commands && payload) clock_ms_ = payload->header.clock_ms;
    prefix_ = std::to_string(entry.index.value) + " " + (clock_ms_ == 0 ? "-" : format_utc(clock_ms_)) + " ";
    if (!has_commands) return print_(prefix_ + "(membership)");
    if (!payload) return print_(prefix_ + "(unreadable)");
    if (entry.type == raft::EntryType::kTermStart) {
      fragments_.clear();
      return print_(fmt::format("{}(leader of term {})", prefix_, entry.term.value));
    }
    if (payload->commands.empty()) return print_(prefix_ + "(clock)");
    print_commands(payload->commands, payload->header.node);
  }

 private:
  void print_commands(std::string_view encoded, std::uint64_t node) {
    replica::CommandReader reader(encoded);
    for (replica::LoggedCommand command; reader.next(command.header, command.arguments);) {
      static_cast<void>(replica::take_id(command.header, command.arguments));
      const CommandId id = command.header.id;
      if (id == CommandId::kFragment && command.arguments.size() == 3) {
        add_fragment(command, node);
      } else if (id == CommandId::kTransaction || commands::find_command(id) != nullptr) {
        print_requests(command);
      } else {
        print_internal(command);
      }
    }
  }

  // A command that is larger than an entry takes effect, and is printed, at its last fragment.
  void add_fragment(const replica::LoggedCommand& fragment, std::uint64_t node) {
    const std::pair origin(node, fragment.header.connection);
    std::string received = std::move(fragments_[origin]);
    fragments_.erase(origin);
    const bool continues = fragment.header.details[1] == received.size();
    received += fragment.arguments[2];
    if (continues && fragment.arguments[1] == "1") return print_commands(received, node);
    if (continues) fragments_[origin] = std::move(received);
    print_(prefix_ + "(fragment)");
  }

  void print_requests(const replica::LoggedCommand& logged) {
    std::uint64_t db = logged.header.db;
    logged.for_each_request([&](std::span<const std::string_view> words) {
      if (words.empty()) return;
      print_(prefix_ + "db" + std::to_string(db) + " " + command_line(before_passwords(words)));
      if (words.size() == 2 && commands::equals_ignoring_case(words[0], "select")) {
        db = resp::parse_uint64(words[1]).value_or(db);
      }
    });
  }

  // Only the names of settings and users are shown, since their values may be passwords.
  void print_internal(const replica::LoggedCommand& command) {
    std::vector<std::string_view> words{replica::logged_name(command.header.id)};
    for (std::size_t i = 1; i < command.arguments.size(); ++i) {
      const bool is_name = (command.header.id == CommandId::kSetSetting && i % 2 == 1) ||
                           (command.header.id == CommandId::kChangeUsers && i <= 2);
      if (is_name) words.push_back(command.arguments[i]);
    }
    print_(prefix_ + command_line(words));
  }

  const std::function<void(std::string_view)>& print_;
  std::uint64_t clock_ms_ = 0;  // the time of the newest entry that has a timestamp
  std::string prefix_;          // index and time of the current entry
  // Incomplete fragmented commands, keyed by node and connection.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::string> fragments_;
};

}  // namespace

Status dump_archive(FileSystem& files, const std::string& folder, const std::function<void(std::string_view)>& print) {
  const auto manifest = replica::ArchiveManifest::read(files, folder);
  const auto contents = replica::ArchiveContents::list(files, folder);
  if (!contents) return contents.error();
  EntryPrinter printer(print);
  raft::LogIndex last;
  std::vector<std::string> problems = replica::scan_archive(files, *contents, [&](const raft::Entry& entry) {
    if (last.value != 0 && entry.index != last + 1) {
      print(fmt::format("(gap: entries {} to {})", last.value + 1, entry.index.value - 1));
    }
    last = entry.index;
    printer.print(entry);
    return true;
  });
  for (std::string& line : manifest ? contents->missing(*manifest) : std::vector{manifest.error().message}) {
    problems.push_back(std::move(line));
  }
  if (problems.empty()) return Done{};
  std::string message = "The listing may be incomplete, because the archive has these problems:";
  for (const std::string& line : problems) message += "\n  " + line;
  return Error{ErrorCode::kCorrupt, message};
}

}  // namespace redraft::tools
