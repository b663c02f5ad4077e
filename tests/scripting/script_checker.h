#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/scripting/machine.h"

namespace redraft::scripting {

// Everything that the rest of a node can observe of one run of a script.
struct ScriptResult {
  bool compiled = false;
  std::string reply;  // the script's reply, or the compiler's error
  std::string calls;  // the arguments of redis.call and the lines of redis.log
  Ending ending = Ending::kNone;
  std::uint64_t steps = 0;
  friend bool operator==(const ScriptResult&, const ScriptResult&) = default;
};

// Runs a script against a fake server, which answers each command by its name: "err" fails, "12" is refused, "kv" stops
// the script, "throw" throws std::bad_alloc, "x" returns a reply with every RESP type, and all others return their
// arguments.
[[nodiscard]] ScriptResult run_source(Machine& machine, std::string_view source, const Budget& budget = {});
// Loads a library and calls its function `f`.
[[nodiscard]] ScriptResult run_library(Machine& machine, std::string_view source, const Budget& budget = {});

// Runs any code on two Lua interpreters whose heaps detect corruption (guarded_machine.h), and aborts unless both give
// the same result with exactly one well-formed reply.
class ScriptChecker {
 public:
  ScriptChecker();

  // The names of all functions that a script can call, read from the sandbox so that none can be left out.
  [[nodiscard]] const std::vector<std::string>& functions() const { return functions_; }

  ScriptResult check_script(std::string_view source, const Budget& budget = {});
  ScriptResult check_library(std::string_view source, const Budget& budget = {});

 private:
  std::unique_ptr<Machine> first_;
  std::unique_ptr<Machine> second_;
  std::vector<std::string> functions_;
};

}  // namespace redraft::scripting
