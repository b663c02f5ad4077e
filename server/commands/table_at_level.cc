#include "server/commands/table_at_level.h"

namespace redraft::commands {

// A change to a record that COMMAND shows needs a line here. tests/system/released/test_tails.py fails without it.
CommandAtLevel describe_at(const Command& command, std::uint8_t level) {
  CommandAtLevel was{command, docs_of(command)};
  const auto before = [&](Feature change, std::string_view name) {
    return !has(change, level) && command.name == name;
  };
  if (before(Feature::kSetConditions, "set")) {
    was.docs.keys = "RW access update variable_flags @1 0:1:0 !read too when GET is given";
  }
  if (before(Feature::kRedis8Introspection, "client|once")) was.command.flags &= ~std::uint32_t{kAllowBusy};
  if (before(Feature::kShards, "client|proxied")) was.command.arity = 3;
  if (before(Feature::kShards, "cluster|replicate")) was.command.arity = 3;
  if (before(Feature::kRedis8Scripts, "waitaof")) was.command.flags |= kNoScript;
  if (before(Feature::kRedis8References, "xackdel")) was.docs.keys = "RW delete @1 0:1:0";
  if (before(Feature::kRdbFileSummaries, "bgsave")) {
    was.docs.summary = "Starts a snapshot on this node in the background.";
  }
  if (before(Feature::kRdbFileSummaries, "lastsave")) {
    was.docs.summary = "Returns the Unix time in seconds at which this node finished its last snapshot.";
  }
  if (before(Feature::kRdbFileSummaries, "save")) {
    was.docs.summary = "Writes a snapshot on this node and replies when it is complete.";
  }
  return was;
}

void answer_help(std::span<const std::string_view> lines, std::uint8_t level, resp::Writer& reply) {
  reply.array(lines.size() + 2);
  for (const std::string_view line : lines) reply.simple(line);
  reply.simple("HELP");
  reply.simple(level == kFirstLevel ? "    Prints this help." : "    Print this help.");
}

}  // namespace redraft::commands
