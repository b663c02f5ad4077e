#include "server/tools/log_listing.h"

#include <fmt/core.h>
#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "base/format_utc.h"
#include "resp/number.h"
#include "server/commands/command.h"
#include "server/commands/letter_case.h"
#include "server/replica/disk/archive/archive.h"
#include "server/replica/disk/committed_entry_reader.h"
#include "server/replica/disk/log_contents.h"
#include "server/replica/settings/settings_file.h"
#include "server/replica/state/logged_command.h"
#include "server/replica/state/once.h"
#include "server/replica/state/search_changes.h"
#include "server/replica/state/shards/mixed_steps.h"
#include "server/replica/state/shards/shard_steps.h"
#include "wal/inspect.h"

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

// Turns consecutive log entries into lines.
class EntryLister {
 public:
  explicit EntryLister(const LogVisitor& visitor) : visitor_(visitor) {}

  void add(const raft::Entry& entry) {
    if (index_ != 0 && entry.index.value != index_ + 1) {
      visitor_({.remark = fmt::format("(gap: entries {} to {})", index_ + 1, entry.index.value - 1)});
    }
    index_ = entry.index.value;
    const bool has_commands = entry.type != raft::EntryType::kConfiguration;
    const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
    if (has_commands && payload) clock_ms_ = payload->header.clock_ms;
    if (!has_commands) return remark("(membership)");
    if (!payload) return remark("(unreadable)");
    if (entry.type == raft::EntryType::kTermStart) {
      fragments_.clear();
      return remark(fmt::format("(leader of term {})", entry.term.value));
    }
    if (payload->commands.empty()) return remark("(clock)");
    add_commands(payload->commands, payload->header.node);
  }

  void remark(std::string text) { visitor_({.index = index_, .time_ms = clock_ms_, .remark = std::move(text)}); }

 private:
  void add_commands(std::string_view encoded, std::uint64_t node) {
    replica::CommandReader reader(encoded);
    for (replica::LoggedCommand command; reader.next(command.header, command.arguments);) {
      static_cast<void>(replica::take_id(command.header, command.arguments));
      const CommandId id = command.header.id;
      if (id == CommandId::kFragment && command.arguments.size() == 3) {
        add_fragment(command, node);
      } else if (id == CommandId::kTransaction || commands::find_command(id) != nullptr) {
        add_requests(command);
      } else if (id == CommandId::kSearchChange && command.arguments.size() > replica::kForwardingWords) {
        std::uint64_t db = resp::parse_uint64(command.arguments[2]).value_or(0);
        add_request(std::span(command.arguments).subspan(replica::kForwardingWords), db);
      } else {
        add_internal(command);
        if (id == CommandId::kShardCommit && command.arguments.size() >= 2) add_commit(command);
        if (id == CommandId::kShardStep && !command.arguments.empty()) add_step(command.arguments.back());
      }
    }
  }

  // A command that is larger than an entry takes effect, and is listed, at its last fragment.
  void add_fragment(const replica::LoggedCommand& fragment, std::uint64_t node) {
    const std::pair origin(node, fragment.header.connection);
    std::string received = std::move(fragments_[origin]);
    fragments_.erase(origin);
    const bool continues = fragment.header.details[1] == received.size();
    received += fragment.arguments[2];
    if (continues && fragment.arguments[1] == "1") return add_commands(received, node);
    if (continues) fragments_[origin] = std::move(received);
    remark("(fragment)");
  }

  void add_requests(const replica::LoggedCommand& logged) {
    std::uint64_t db = logged.header.db;
    logged.for_each_request([&](std::span<const std::string_view> words) { add_request(words, db); });
  }

  void add_request(std::span<const std::string_view> words, std::uint64_t& db) {
    if (words.empty()) return;
    visitor_({.index = index_, .time_ms = clock_ms_, .db = db, .words = before_passwords(words)});
    if (words.size() == 2 && commands::equals_ignoring_case(words[0], "select")) {
      db = resp::parse_uint64(words[1]).value_or(db);
    }
  }

  // The coordinator of a cross-shard command logs either the whole command, or each shard's share of it.
  void add_commit(const replica::LoggedCommand& commit) {
    const std::optional<replica::CommitPlan> plan = store::decode<replica::CommitPlan>(commit.arguments[1]);
    if (!plan) return remark("(unreadable)");
    if (plan->form == replica::CommitPlan::Form::kGather) {
      return add_requests({.header = {.id = plan->command, .db = commit.header.db},
                           .arguments = {commit.arguments.begin() + 2, commit.arguments.end()}});
    }
    const auto own = plan->parts.find(plan->id.shard);
    if (own == plan->parts.end()) return;
    if (plan->form != replica::CommitPlan::Form::kMixed) return add_share(own->second.data, commit.header.db);
    const std::optional<replica::MixedProgram> program = store::decode<replica::MixedProgram>(own->second.data);
    if (!program) return remark("(unreadable)");
    for (const replica::MixedStep& step : program->steps) {
      for (const auto& words : step.client_commands()) {
        add_requests({.header = {.id = step.command, .db = step.db}, .arguments = words});
      }
    }
  }

  // A participant logs either its share of the commands, or only the new values of its keys.
  void add_step(std::string_view encoded) {
    const std::optional<replica::ShardStep> step = store::decode<replica::ShardStep>(encoded);
    if (step && step->type != replica::ShardStep::Type::kUnlock) return;
    const std::optional<replica::PartWork> work = step ? store::decode<replica::PartWork>(step->data) : std::nullopt;
    if (!work) return remark("(unreadable)");
    add_work(*work);
  }

  void add_work(const replica::PartWork& work) {
    std::vector<replica::PartStep> steps;
    if (work.kind == replica::PartWork::Kind::kSteps) store::Decoder(work.values)(store::until_end(steps));
    for (const replica::PartStep& step : steps) {
      if (step.runs_command())
        add_requests({.header = {.id = step.command, .db = step.db}, .arguments = step.arguments});
      if (const auto values = store::decode<replica::PartWork>(step.values)) add_work(*values);
    }
    add_share(work.commands, work.db);
    for (const auto& [db, key] : work.touched) {
      const std::array<std::string_view, 2> words{kCrossShardWrite, key};
      visitor_({.index = index_, .time_ms = clock_ms_, .db = db, .words = words});
    }
  }

  void add_share(std::string_view encoded, std::uint64_t db) {
    replica::CommandReader reader(encoded);
    for (replica::LoggedCommand one; reader.next(one.header, one.arguments);) add_request(one.arguments, db);
  }

  // Only the names of settings and users are shown, since their values may be passwords.
  void add_internal(const replica::LoggedCommand& command) {
    std::vector<std::string_view> words{replica::logged_name(command.header.id)};
    for (std::size_t i = 1; i < command.arguments.size(); ++i) {
      const bool is_name = (command.header.id == CommandId::kSetSetting && i % 2 == 1) ||
                           (command.header.id == CommandId::kChangeUsers && i <= 2);
      if (is_name) words.push_back(command.arguments[i]);
    }
    visitor_({.index = index_, .time_ms = clock_ms_, .words = words});
  }

  const LogVisitor& visitor_;
  std::uint64_t index_ = 0;     // the current entry
  std::uint64_t clock_ms_ = 0;  // the time of the newest entry that has a timestamp
  // Incomplete fragmented commands, keyed by node and connection.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::string> fragments_;
};

Status listing_status(std::string_view source, const std::vector<std::string>& problems) {
  if (problems.empty()) return Done{};
  std::string message = fmt::format("The listing may be incomplete, because the {} has these problems:", source);
  for (const std::string& line : problems) message += "\n  " + line;
  return Error{ErrorCode::kCorrupt, message};
}

}  // namespace

std::string LogLine::command_text() const {
  return words.empty() ? remark : command_line(words);
}

std::string LogLine::text() const {
  if (index == 0) return remark;
  return fmt::format("{} {} {}{}", index, time_ms == 0 ? "-" : format_utc(time_ms), db ? fmt::format("db{} ", *db) : "",
                     command_text());
}

Status list_archive(FileSystem& files, const std::string& folder, const LogVisitor& visitor) {
  const auto manifest = replica::ArchiveManifest::read(files, folder);
  const auto contents = replica::ArchiveContents::list(files, folder);
  if (!contents) return contents.error();
  EntryLister lister(visitor);
  std::vector<std::string> problems = replica::scan_archive(files, *contents, [&](const raft::Entry& entry) {
    lister.add(entry);
    return true;
  });
  for (std::string& line : manifest ? contents->missing(*manifest) : std::vector{manifest.error().message}) {
    problems.push_back(std::move(line));
  }
  return listing_status("archive", problems);
}

Status list_directory(FileSystem& files, const std::string& path, const LogVisitor& visitor) {
  const auto lock = files.exists(path + "/lock") ? files.lock(path + "/lock") : std::unique_ptr<FileLock>();
  if (!lock) return lock.error();
  EntryLister lister(visitor);
  std::optional<replica::CommittedEntryReader> reader;
  const auto log = wal::inspect(files, path + "/wal", [&](const wal::RecordView& record) {
    if (reader) reader->add(record);
    // The log may begin at any index, and has a gap where the node installed a snapshot.
    if (record.kind == replica::kEntryRecord && (!reader || !reader->error().empty())) {
      raft::LogIndex commit_index;
      const std::optional<raft::Entry> first = replica::decode_entry(record, commit_index);
      if (!first) return lister.remark("(the next entry is unreadable)");
      reader.emplace(first->index - 1).add(record);
    }
    while (const std::optional<raft::Entry> entry = reader ? reader->next() : std::nullopt) lister.add(*entry);
  });
  if (!log) return log.error();
  bool is_first = true;
  while (const std::optional<raft::Entry> entry = reader ? reader->next_uncertain() : std::nullopt) {
    if (std::exchange(is_first, false))
      visitor({.remark = "(the directory does not record whether the rest was committed)"});
    lister.add(*entry);
  }
  std::vector<std::string> problems;
  for (const wal::Damage& damage : log->recovery.damaged) problems.push_back(damage.describe());
  return listing_status("log", problems);
}

}  // namespace redraft::tools
