#pragma once

#include <cstddef>
#include <cstdint>

#include "server/commands/context.h"
#include "server/scripting/machine.h"

namespace redraft::commands {

// Keeps the budget of one script call, which follows the data that the script handles, unless an operator has set a
// limit (docs/reference/configuration.md, "Limits of scripts"). For a logged script it is the same on every node.
class ScriptMeter {
 public:
  // `context` is that of the script call. `machine_bytes` is the memory that the machines have for one script.
  ScriptMeter(Context& context, std::uint64_t machine_bytes);

  // Runs a command of the script on the data, and notes how much it adds.
  void execute(Context& command);
  // Updates the budget after any command. Returns false if the script's changes take more memory than it may use.
  [[nodiscard]] bool count_call(std::size_t reply_bytes);
  [[nodiscard]] const scripting::Budget& budget() const { return budget_; }
  // Returns what one command may take for its reply and as working memory.
  [[nodiscard]] std::uint64_t call_bytes() const { return machine_bytes_; }

 private:
  void add_input(std::uint64_t bytes);

  Context& context_;
  std::uint64_t fixed_steps_;   // script-steps-max, or 0
  std::uint64_t fixed_memory_;  // script-memory-max, or 0
  std::uint64_t machine_bytes_;
  std::uint64_t calls_ = 0;
  std::uint64_t input_bytes_ = 0;  // of the script's arguments and of the replies that it has got
  std::int64_t growth_ = 0;        // of the data
  std::uint64_t held_bytes_ = 0;   // that growth, and what is kept for undoing the script
  scripting::Budget budget_{.exact = true};
};

}  // namespace redraft::commands
