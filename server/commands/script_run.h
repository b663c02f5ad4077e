#pragma once

#include <cstdint>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/read_meter.h"
#include "server/commands/script_host.h"
#include "server/scripting/machine.h"
#include "server/scripting/shebang.h"

namespace redraft::commands {

// Whoever runs script commands has a host for them.
[[nodiscard]] ScriptHost& script_host(Context& context);

// What EVAL and FCALL share.
struct ScriptRun {
  const scripting::Image& image;
  std::string_view name;
  std::uint32_t flags = 0;
  bool read_only = false;  // asked for by the command
  bool function = false;
  std::size_t keys = 0;  // of the arguments behind numkeys
  bool writes = false;   // what was known before: see run_script
};

// Around all that a script's command does: who watches sees the command first, then what the script calls, and also
// commands whose script never ran.
class WatchedRun {
 public:
  explicit WatchedRun(Context& context) : host_(script_host(context)), meter_(context.meter) {
    if (host_.watcher() != nullptr) host_.watcher()->script_begins(context);
  }
  WatchedRun(const WatchedRun&) = delete;
  WatchedRun& operator=(const WatchedRun&) = delete;
  ~WatchedRun() {
    const bool runs_again = host_.wants_log() || (meter_ != nullptr && meter_->is_long());
    if (host_.watcher() != nullptr) host_.watcher()->script_ended(runs_again);
  }

 private:
  ScriptHost& host_;
  const ReadMeter* meter_;
};

// Reads numkeys at argument 2; false when an error was answered. `not_a_number` is the text for what is none.
[[nodiscard]] bool take_key_count(Context& context, std::string_view not_a_number, std::size_t& keys);
// Runs it and answers. A read that came to a write answers nothing and tells the host. Returns whether the next run
// goes into the log at once: it writes, as far as is known, and comes to that before long.
bool run_script(Context& context, const ScriptRun& run);
// The fixed budget for loading a library, for a trial, and for a call without kAtomicScripts.
[[nodiscard]] scripting::Budget script_budget(const Context& context);
[[nodiscard]] inline scripting::Numbers script_numbers(std::uint8_t level) {
  if (has(Feature::kOwnMath, level)) return scripting::Numbers::kOwnMath;
  return has(Feature::kPortableScriptNumbers, level) ? scripting::Numbers::kPortable : scripting::Numbers::kNative;
}
[[nodiscard]] inline scripting::Environment script_environment(std::uint8_t level) {
  if (has(Feature::kOwnMath, level)) return scripting::Environment::kRedis8OwnMath;
  return has(Feature::kRedis8ScriptGlobals, level) ? scripting::Environment::kRedis8 : scripting::Environment::kRedis7;
}
[[nodiscard]] inline scripting::ShebangWords shebang_words(const Context& context) {
  return context.has(Feature::kInlineShebang) ? scripting::ShebangWords::kAsInlineRequest
                                              : scripting::ShebangWords::kBetweenBlanks;
}

}  // namespace redraft::commands
