#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"

namespace redraft::store {
class Store;
}

namespace redraft::commands {

class Context;
class ScriptHost;

// A script is replicated as a log entry, and every node runs it (redis-semantics, "Scripts";
// docs/internals/decisions/0007-lua.md).

// How a script call should run.
enum class ScriptPath : std::uint8_t {
  kRead,  // behind a read barrier: it may not write
  kTry,   // so too, but should it come to a write it replies nothing, and `ScriptHost::take_wants_log` tells
  kLog,   // by an entry
};
[[nodiscard]] constexpr bool is_script_call(CommandId id) {
  return id == CommandId::kEval || id == CommandId::kEvalRo || id == CommandId::kEvalsha ||
         id == CommandId::kEvalshaRo || id == CommandId::kFcall || id == CommandId::kFcallRo;
}
[[nodiscard]] constexpr bool is_script_call(const Command& command) {
  return is_script_call(command.id);
}
// Returns true for a command that writes or only reads, depending on its script or on the data.
[[nodiscard]] inline bool may_only_read(const Command& command) {
  return command.id == CommandId::kPfcount || (is_script_call(command) && !command.is(kReadonly));
}
// For a script call on the leader.
[[nodiscard]] ScriptPath script_path(const Command& command, std::span<const std::string_view> arguments,
                                     const store::Store& store, ScriptHost& host);
// For a script call that MULTI queues: whether EXEC is refused when there is no memory. So it is in Redis for scripts
// that declare flags, and not allow-oom or no-writes among them. Of one without any the single write is refused, see
// ScriptHost::lacks_memory.
[[nodiscard]] bool script_needs_memory(const Command& command, std::span<const std::string_view> arguments,
                                       const store::Store& store, ScriptHost& host);
// Whether a script call declares flags, and not no-writes among them. Redis then treats it as a write before it runs.
[[nodiscard]] bool script_declares_writes(const Command& command, std::span<const std::string_view> arguments,
                                          const store::Store& store, ScriptHost& host);
// Caches a valid script as EVAL does at apply, without running it.
void remember_script(Context& context, std::string_view body);
// SCRIPT LOAD and SCRIPT FLUSH: no writes by Redis's flags, but replicated state here.
[[nodiscard]] bool changes_scripts(const Command& command);

// An EVALSHA of a script that only this node knows, since an EVAL brought it that was a read: the body for an EVAL,
// empty when the store knows it too, or nobody.
[[nodiscard]] std::string_view body_for_log(const Command& command, std::span<const std::string_view> arguments,
                                            const store::Store& store, ScriptHost& host);

// Returns the bodies of the scripts that the SCRIPT EXISTS in `context` finds, each once.
[[nodiscard]] std::vector<std::string> known_scripts(Context& context);
// Makes a script known on this node alone, as an EVAL that only reads does.
void cache_script(Context& context, std::string_view body);

}  // namespace redraft::commands
