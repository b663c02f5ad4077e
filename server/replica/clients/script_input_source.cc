#include "server/replica/clients/script_input_source.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/commands/script_inputs.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/script_trial.h"

namespace redraft::replica {

void ScriptInputSource::log_changes() {
  Values present = logged_;
  present.read_time_us = group_.state().scripts().read_time_us;
  present.own_version = own_.version();
  present.home_version = home_.version();
  present.renames_commands = !renamed_.empty() && group_.supports(Feature::kRenamesInScripts);
  if (std::exchange(surveyed_us_, now_.monotonic_us) != now_.monotonic_us || present.memory_bytes == 0) {
    survey_members(present);
  }
  if (present == logged_) return;
  const Values before = std::exchange(logged_, present);
  const std::string own = own_.changes_since(before.own_version, group_.state().breather());
  const std::string home = home_.changes_since(before.home_version, group_.state().breather());
  commands::ScriptInputChange change{present.read_time_us, present.memory_bytes, present.quorum_replicas, own, home};
  if (present.renames_commands) change.renamed_commands = renamed_;
  group_.log(commands::CommandId::kScriptInputs, {"script-inputs", store::encode(change)});
}

// Every member runs the script, so the one with the least free memory decides. Small changes are not worth logging.
void ScriptInputSource::survey_members(Values& values) {
  std::uint64_t bytes = script_memory();
  for (const raft::Member& member : group_.raft()->configuration().members()) {
    const Peers::View peer = peers_.view(member.id.value);
    if (peer.status.script_memory_bytes != 0) bytes = std::min(bytes, peer.status.script_memory_bytes);
  }
  if (std::max(bytes, values.memory_bytes) - std::min(bytes, values.memory_bytes) > bytes / 16) {
    values.memory_bytes = bytes;
  }
  values.quorum_replicas = group_.voters() / 2;
}

bool script_may_count_subscribers(Group& group, const commands::Command& command,
                                  std::span<const std::string_view> arguments) {
  if (!commands::is_script_call(command)) return false;
  const RunningRead compiling(group.poison().reads(), command.id, 0, arguments);
  if (compiling.refused()) return false;
  std::string unread;
  resp::Writer reply(unread, resp::Writer::Protocol::kResp2);
  Random random(0);
  commands::Context context = group.state().context(reply, random);
  context.command = &command;
  context.arguments = arguments;
  return commands::may_count_subscribers(context);
}

}  // namespace redraft::replica
