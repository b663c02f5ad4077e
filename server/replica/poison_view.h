#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/replica/apply_record.h"

namespace redraft::replica::local {

// The condition that a halted node needs to resume applying the log (docs/operate/poison-commands.md).
enum class HaltWait : std::uint8_t {
  kNothing,   // the node is not halted
  kLeader,    // a leader must replicate the crashing entry, or commit the decision to skip the command
  kMembers,   // a member that may have received the command has not reported that it is halted too
  kSnapshot,  // another member has applied the entry, and its snapshot is being fetched
  kOperator,  // a client may have received the command's reply, so an operator must decide
  kMemory,    // this node runs out of memory, for which no single command is to blame
};

[[nodiscard]] inline std::string_view name_of(HaltWait wait) {
  constexpr std::array<std::string_view, 6> kNames{"nothing", "leader", "members", "snapshot", "operator", "memory"};
  return kNames[static_cast<std::size_t>(wait)];
}

// The INFO fields about commands that crash nodes.
struct PoisonView {
  HaltWait waits_for = HaltWait::kNothing;
  CommandPlace halted_at;
  std::string_view halted_command;  // the name of the command at `halted_at`
  std::uint64_t skipped = 0;        // commands that the cluster has ever skipped
  std::uint64_t last_skipped_index = 0;
  std::uint64_t refused = 0;  // skipped commands that are still refused when a client sends them again
  std::uint64_t refused_reads = 0;
  std::uint64_t needed_memory = 0;  // if the previous process has run out of memory
};

}  // namespace redraft::replica::local
