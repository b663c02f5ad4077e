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

// docs/reference/commands.md is made from the table: REDRAFT_REWRITE=1 writes it anew.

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

// Of the groups that `has` knows.
template <class Has>
std::string page(Has has) {
  std::map<std::string, std::vector<const Command*>> groups;
  std::size_t count = 0;
  for (const Command& command : all_commands()) {
    const std::string_view group = docs_of(command).group;
    if (command.is_container || !has(group)) continue;
    groups[std::string(group)].push_back(&command);
    ++count;
  }
  std::string text =
      "# Commands\n\n"
      "This page lists every command that redraft answers, the Redis version that introduced it, where it runs, and\n"
      "how it differs from Redis 7.2. A command without a listed difference behaves as in Redis. *Any node* means the\n"
      "node that the client is connected to, and *leader* means that the command needs the Raft log or a read "
      "barrier.\n\n"
      "This page is made from the command table by a test (`REDRAFT_REWRITE=1 commands_test "
      "--gtest_filter='*Page*'`).\n"
      "There are " +
      std::to_string(count) + " commands and subcommands. The next new one gets the number " +
      std::to_string(next_number()) + ".\n";
  for (const auto& [group, commands] : groups) {
    text += "\n## " + group + "\n\n| command | since | runs on | difference |\n|---|---|---|---|\n";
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

// A group that the page does not have at all is one whose commands have just come; it joins when the page is made anew.
TEST(CommandsPage, IsMadeFromTheTable) {
  const std::string path = REDRAFT_COMMANDS_PAGE;
  if (std::getenv("REDRAFT_REWRITE") != nullptr) {
    std::ofstream(path, std::ios::binary) << page([](std::string_view) { return true; });
  }
  const std::string found = contents_of(path);
  const auto has = [&](std::string_view group) {
    return found.find("\n## " + std::string(group) + "\n") != std::string::npos;
  };
  EXPECT_TRUE(found == page(has)) << "docs/reference/commands.md is not what the table says: run this test with "
                                     "REDRAFT_REWRITE=1 and read the diff";
}

}  // namespace
}  // namespace redraft::commands
