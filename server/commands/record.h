#pragma once

#include <cstdint>
#include <string_view>

#include "server/commands/command.h"
#include "server/commands/feature_level.h"

namespace redraft::replica::local {
struct LocalContext;
}

namespace redraft::commands {

// A handler in server/replica/local: it sees the node that the client is connected to, and no data. A record names it
// and that layer calls it; nothing here does.
using LocalHandler = void (*)(replica::local::LocalContext&);

// A command's handler. Its type says where the command runs: a Handler on the leader, a LocalHandler on the client's
// own node. What has neither says so by one of the names below.
struct AnyHandler {
  constexpr AnyHandler(Handler handler) : where(Where::kLeader), on_data(handler) {}
  constexpr AnyHandler(LocalHandler handler) : where(Where::kLocal), on_node(handler) {}
  constexpr AnyHandler(Where runs, LocalHandler handler, bool subcommands)
      : where(runs), on_node(handler), is_container(subcommands) {}

  Where where;
  Handler on_data = nullptr;
  LocalHandler on_node = nullptr;
  bool is_container = false;
};
// PUBLISH: every node takes it, and it reaches the clients of all.
constexpr AnyHandler forwarded(LocalHandler handler) {
  return {Where::kForward, handler, false};
}
// MULTI and the like: the session does it.
constexpr AnyHandler in_session(Where where) {
  return {where, nullptr, false};
}
// A container, which is called by its subcommands only.
inline constexpr AnyHandler kSubcommands{Where::kLocal, nullptr, true};

// All there is to say about a command. COMMAND, ACL, arity errors, redirects, docs/reference/commands.md and the
// dispatch come from it. Records are in table/, one file for a family, sorted by name. Versions, tips, keys and
// arguments are those of Redis 7.2; the sentences are ours.
struct Record {
  CommandId id;           // never changes, see command_id.h
  std::string_view name;  // lower case; of a subcommand "container|sub"
  int arity;              // counts the name (and the subcommand); negative: at least
  std::uint32_t flags = 0;
  std::uint32_t categories = 0;  // ACL's, beyond those that follow from the flags
  std::string_view keys = {};    // see KeySpec in docs.h
  FindKeys find_keys = nullptr;  // when `keys` alone does not tell their positions
  AnyHandler handler;
  std::string_view since;  // version of Redis
  std::string_view summary;
  std::string_view complexity = {};
  std::string_view tips = {};        // separated by blanks
  std::string_view arguments = {};   // see ArgumentReader in docs.h
  std::string_view history = {};     // lines "<version> <text>"
  std::string_view deprecated = {};  // "<version> <what to use instead>"
  bool system = false;               // internal, not meant for clients
  std::string_view differs = {};     // from Redis 7.2, for docs/reference/commands.md
  // The command is unknown until all members know this level (feature_level.h), since its entries would stop the
  // others.
  std::uint8_t level = kFirstLevel;
};

}  // namespace redraft::commands
