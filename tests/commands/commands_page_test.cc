#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <ranges>
#include <sstream>
#include <string>
#include <vector>

#include "server/commands/command.h"
#include "server/commands/docs.h"
#include "server/commands/script_calls.h"
#include "server/store/store.h"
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

// Stands for a node, which can describe itself to a script that runs as a read.
class DescribedNode final : public Surroundings {
 public:
  resp::Writer* waiting_client(const Origin& /*origin*/) override { return nullptr; }
  void notify(Event /*event*/, std::string_view /*name*/, std::string_view /*key*/, std::uint32_t /*db*/) override {}
  bool describe_node(const Command& /*command*/, std::span<const std::string_view> /*arguments*/,
                     resp::Writer& reply) override {
    reply.ok();
    return true;
  }
};

// Calls the command as a script does, with "0" for each argument. A write stops a script that is not logged.
bool runs_in_script(const Command& command, bool is_logged) {
  std::vector<std::string_view> arguments;
  for (const auto word : std::views::split(command.name, '|')) arguments.emplace_back(word);
  while (!arity_fits(command, arguments.size())) arguments.emplace_back("0");
  store::Store store({});
  store.begin_entry(1, 1);
  DescribedNode node;
  store::NoBreather breather;
  std::string text;
  resp::Writer reply(text, resp::Writer::Protocol::kResp2);
  Random random(1);
  Context context{store, node, breather, reply, random};
  context.applying = is_logged;
  ScriptHost host;
  ScriptCalls calls(context, host, 0, false);
  return calls.call(arguments, reply).kind == scripting::Outside::Called::Kind::kReplied;
}

std::string_view use_in_scripts(const Command& command) {
  if (runs_in_script(command, true)) return "yes";
  return runs_in_script(command, false) ? "if not logged" : "no";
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
      "barrier.\n"
      "*In scripts* says whether a script or function can call the command. A script is\n"
      "[logged](../develop/redis-semantics.md#scripts) if it or its transaction writes. Shards have\n"
      "[further limits](differences.md#shards-at-a-proxy).\n\n"
      "This page is [generated](../../CONTRIBUTING.md#regenerate-the-reference) from the command table. There are " +
      std::to_string(count) + " commands\nand subcommands. The next free command id is " +
      std::to_string(next_number()) + ".\n";
  for (const auto& [group, commands] : groups) {
    text += "\n## " + group + "\n\n| Command | Since | Runs on | In scripts | Difference |\n|---|---|---|---|---|\n";
    for (const Command* command : commands) {
      const std::string_view where = command->where == Where::kLeader ? "leader" : "any node";
      const CommandDocs& docs = docs_of(*command);
      text += "| " + shown_name(command->name) + " | " + std::string(docs.since) + " | " + std::string(where) + " | " +
              std::string(use_in_scripts(*command)) + " | " + std::string(docs.differs) + " |\n";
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
