#pragma once

#include "server/commands/command.h"
#include "server/commands/search/prepared_search.h"

namespace redraft::commands {

// Returns true for the node-local commands that every node runs when it applies their transaction, so that a stored
// reply has theirs.
[[nodiscard]] constexpr bool runs_on_any_node(CommandId id) {
  using enum CommandId;
  return id == kPing || id == kEcho || id == kTime || id == kUnwatch;
}

// Returns true if only the client's own node knows the reply to this command in a transaction. A proxy session cannot
// store such a reply, so the next leader does not have it.
[[nodiscard]] inline bool has_local_reply(const Command& command) {
  return scans_index(command.id) ||
         (command.where == Where::kLocal && command.id != CommandId::kSelect && !runs_on_any_node(command.id));
}

}  // namespace redraft::commands
