#pragma once

#include <cstdint>
#include <string_view>

#include "server/commands/command.h"
#include "server/commands/feature_level.h"

namespace redraft::replica::local {
struct LocalContext;
}

namespace redraft::commands {

// A command handler in server/replica/local. It can access the node that the client is connected to, but not the data.
// A Record only stores the pointer; the code in server/replica/local calls it.
using LocalHandler = void (*)(replica::local::LocalContext&);

// A command's handler. Its type determines where the command runs: a Handler on the leader, a LocalHandler on the node
// that the client is connected to. Other commands use one of the helpers below.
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
// Declares the handler of a command like PUBLISH, which any node accepts and whose message reaches the clients of all
// nodes.
constexpr AnyHandler forwarded(LocalHandler handler) {
  return {Where::kForward, handler, false};
}
// Declares a command like MULTI, which has no handler because the session runs it itself.
constexpr AnyHandler in_session(Where where) {
  return {where, nullptr, false};
}
// The handler value of a container command, which can only be called through its subcommands.
inline constexpr AnyHandler kSubcommands{Where::kLocal, nullptr, true};

// The complete description of a command. COMMAND, ACL, arity errors, redirects, docs/reference/commands.md and dispatch
// are derived from it. The records are in table/, one file per family, sorted by name. Versions, tips, keys and
// arguments follow Redis 8.8; the descriptions are our own text.
struct Record {
  CommandId id;           // never changes, see command_id.h
  std::string_view name;  // lower case; "container|sub" for a subcommand
  int arity;              // includes the name (and the subcommand); negative means "at least"
  std::uint32_t flags = 0;
  std::uint32_t categories = 0;  // ACL categories, in addition to those implied by the flags
  std::string_view keys = {};    // see KeySpec in docs.h
  FindKeys find_keys = nullptr;  // set if `keys` alone does not determine the key positions
  AnyHandler handler;
  // See command_facts.h. A write must declare the first two.
  Effect effect = Effect::kUndeclared;
  Growth growth = Growth::kUndeclared;
  Split split = Split::kNever;
  KeyUses uses = {};
  Merge merge = Merge::kFirst;
  Reach reach = Reach::kKeys;
  std::uint16_t traits = 0;
  std::string_view since;  // the Redis version that introduced the command
  std::string_view summary;
  std::string_view complexity = {};
  std::string_view tips = {};        // separated by spaces
  std::string_view arguments = {};   // see ArgumentReader in docs.h
  std::string_view history = {};     // lines "<version> <text>"
  std::string_view deprecated = {};  // "<version> <what to use instead>"
  bool system = false;               // internal, not meant for clients
  std::string_view differs = {};     // differences from Redis 8.8, for docs/reference/commands.md
  // The command is treated as unknown until all members support this feature level (feature_level.h), because its
  // entries would halt the older members.
  std::uint8_t level = kFirstLevel;
};

}  // namespace redraft::commands
