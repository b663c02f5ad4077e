#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/commands/command_id.h"

namespace redraft::replica {

// Marks ACL SETUSER, DELUSER and LOAD and CONFIG SET inside MULTI when they change the whole cluster. The transaction's
// entry holds them under their own command ids, with this value as the header's number, already validated and with
// passwords hashed, and every node executes them. Nodes of the first release skip them, so they are queued only when
// every member supports them.
inline constexpr std::uint64_t kForAllNodes = 1;

// The last argument of a transaction that was accepted while memory was full.
inline constexpr std::string_view kLacksMemory = "oom";

// Returns the arguments that kChangeUsers or kSetSetting would have for a queued command, except that the first one
// does not name a node.
[[nodiscard]] inline std::span<const std::string_view> as_own_entry(commands::CommandId id,
                                                                    std::span<const std::string_view> queued) {
  return id == commands::CommandId::kConfigSet ? queued.subspan(1) : queued;
}

}  // namespace redraft::replica
