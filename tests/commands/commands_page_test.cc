#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "server/commands/command.h"
#include "server/commands/docs.h"
#include "tests/base/source_path.h"

// Generates docs/reference/commands.md from the command table. With REDRAFT_REWRITE=1 the test overwrites the page.

namespace redraft::commands {
namespace {

std::string shown_name(std::string_view name) {
  std::string text;
  for (const char c : name) text.push_back(c == '|' ? ' ' : static_cast<char>(c >= 'a' && c <= 'z' ? c - 32 : c));
  return text;
}

std::size_t next_number() {
  return static_cast<std::size_t>(std::ranges::max(all_commands(), {}, &Command::id).id) + 1;
}

std::string page() {
  std::map<std::string, std::vector<const Command*>> groups;
  std::size_t count = 0;
  for (const Command& command : all_commands()) {
    const std::string_view group = docs_of(command).group;
    if (command.is_container) continue;
    groups[std::string(group)].push_back(&command);
    ++count;
  }
  std::string text =
      "# Commands\n\n"
      "This page lists every command that redraft answers, the Redis version that introduced it, where it runs, and\n"
      "how it differs from Redis 8.8. A command without a listed difference behaves as in Redis. *Any node* means the\n"
      "node that the client is connected to, and *leader* means that the command needs the Raft log or a read "
      "barrier.\n\n"
      "This page is [generated](../../CONTRIBUTING.md#regenerate-the-reference) from the command table. There are " +
      std::to_string(count) + " commands\nand subcommands. The next free command id is " +
      std::to_string(next_number()) + ".\n";
  for (const auto& [group, commands] : groups) {
    text += "\n## " + group + "\n\n| Command | Since | Runs on | Difference |\n|---|---|---|---|\n";
    for (const Command* command : commands) {
      const std::string_view where = command->where == Where::kLeader ? "leader" : "any node";
      const CommandDocs& docs = docs_of(*command);
      text += "| " + shown_name(command->name) + " | " + std::string(docs.since) + " | " + std::string(where) + " | " +
              std::string(docs.differs) + " |\n";
    }
  }
  return text;
}

std::string contents_of(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

TEST(CommandsPage, MatchesTheCommandTable) {
  const std::string path = source_path("docs/reference/commands.md");
  if (std::getenv("REDRAFT_REWRITE") != nullptr) std::ofstream(path, std::ios::binary) << page();
  EXPECT_TRUE(contents_of(path) == page())
      << "docs/reference/commands.md is out of date: run this test with REDRAFT_REWRITE=1 and review the diff";
}

}  // namespace
}  // namespace redraft::commands
