#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/commands/command_id.h"

namespace redraft::replica {

// The value of CommandHeader::number that marks a command inside MULTI as changing the whole cluster: ACL SETUSER, ACL
// DELUSER, ACL LOAD or CONFIG SET. The transaction's entry holds such a command under its own command id, already
// validated and with passwords hashed, and every node executes it. Nodes of the first release would skip the command,
// so it is queued only when every member supports it.
inline constexpr std::uint64_t kForAllNodes = 1;

// The last argument of a transaction that was accepted while memory was full.
inline constexpr std::string_view kLacksMemory = "oom";

// Converts the arguments of a queued ACL or CONFIG SET command to the layout of kChangeUsers or kSetSetting. Unlike in
// those commands, the first argument of the result does not name a node.
[[nodiscard]] inline std::span<const std::string_view> as_own_entry(commands::CommandId id,
                                                                    std::span<const std::string_view> queued) {
  return id == commands::CommandId::kConfigSet ? queued.subspan(1) : queued;
}

}  // namespace redraft::replica
