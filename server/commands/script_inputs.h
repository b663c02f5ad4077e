#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/commands/context.h"
#include "server/store/script_inputs.h"

// The answers that a script gets from outside the keyspace. A logged script gets them from the replicated
// store::ScriptInputs, and a script that runs as a read from its own node. `context` is that of the script call.

namespace redraft::commands {

// The second argument of the internal command kScriptInputs.
struct ScriptInputChange {
  std::uint64_t read_time_us = 0;  // the newest result of TIME in a read at the leader
  std::uint64_t memory_bytes = 0;
  std::uint64_t quorum_replicas = 0;
  std::string_view subscribers = {};  // see store::read_count_changes
  std::string_view home_subscribers = {};
  store::RenamedCommands renamed_commands = {};

  void fields(auto& codec) {
    codec(read_time_us, memory_bytes, quorum_replicas, subscribers, home_subscribers, store::if_set(renamed_commands));
  }
};
// Applies kScriptInputs.
void change_script_inputs(Context& context);

// Returns a time of the logical clock that is later than the times of all earlier scripts.
[[nodiscard]] std::uint64_t next_script_time_us(Context& context);
// Returns how many subscribers a message on this channel has.
[[nodiscard]] std::uint64_t count_receivers(Context& context, std::string_view channel, bool sharded);
// Replies to PUBLISH, SPUBLISH or a subcommand of PUBSUB, and sends no message. Returns the work (Context::work).
[[nodiscard]] std::uint64_t answer_from_subscribers(Context& context, CommandId id,
                                                    std::span<const std::string_view> arguments, resp::Writer& reply);

}  // namespace redraft::commands
