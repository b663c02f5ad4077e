#include "server/commands/table_at_level.h"

namespace redraft::commands {

// A change to a record that COMMAND shows needs a line here. tests/system/released/test_tails.py fails without it.
CommandAtLevel describe_at(const Command& command, std::uint8_t level) {
  CommandAtLevel was{command, docs_of(command)};
  const auto up_to = [&](FeatureLevel last, std::string_view name) { return level <= last && command.name == name; };
  if (up_to(kFirstLevel, "set")) {
    was.docs.keys = "RW access update variable_flags @1 0:1:0 !read too when GET is given";
  }
  if (up_to(kSecondLevel, "client|once")) was.command.flags &= ~std::uint32_t{kAllowBusy};
  if (up_to(kSecondLevel, "client|proxied") || up_to(kSecondLevel, "cluster|replicate")) was.command.arity = 3;
  if (up_to(kSecondLevel, "waitaof")) was.command.flags |= kNoScript;
  if (up_to(kSecondLevel, "xackdel")) was.docs.keys = "RW delete @1 0:1:0";
  if (up_to(kSixthLevel, "bgsave")) was.docs.summary = "Starts a snapshot on this node in the background.";
  if (up_to(kSixthLevel, "lastsave")) {
    was.docs.summary = "Returns the Unix time in seconds at which this node finished its last snapshot.";
  }
  if (up_to(kSixthLevel, "save")) was.docs.summary = "Writes a snapshot on this node and replies when it is complete.";
  return was;
}

void answer_help(std::span<const std::string_view> lines, std::uint8_t level, resp::Writer& reply) {
  reply.array(lines.size() + 2);
  for (const std::string_view line : lines) reply.simple(line);
  reply.simple("HELP");
  reply.simple(level == kFirstLevel ? "    Prints this help." : "    Print this help.");
}

}  // namespace redraft::commands
