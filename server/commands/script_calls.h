#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/context.h"
#include "server/commands/script_host.h"
#include "server/commands/script_meter.h"
#include "server/scripting/machine.h"

namespace redraft::commands {

// The world of one running script: redis.call runs commands in the script's own context, at the same entry or read.
class ScriptCalls final : public scripting::Outside {
 public:
  // `flags` are the script's; `read_only` was asked for by the command, EVAL_RO and its like. Without a `meter`, the
  // script's budget is fixed.
  ScriptCalls(Context& context, ScriptHost& host, std::uint32_t flags, bool read_only, ScriptMeter* meter = nullptr);

  Called call(std::span<const std::string_view> arguments, resp::Writer& reply) override;
  bool may_call(std::span<const std::string_view> arguments, bool& known) override;
  bool has_command(std::span<const std::string_view> arguments) override { return find(arguments) != nullptr; }
  void log(int level, std::string_view line) override;
  [[nodiscard]] bool go_on() override;

  // Returns the command that a call means, or nullptr. If rename-command has given it another name, `arguments` then
  // begin with the real one, and are valid until the next call.
  [[nodiscard]] const Command* find(std::span<const std::string_view>& arguments);
  [[nodiscard]] std::uint32_t selected_db() const { return db_; }
  // If a command has reached a limit of memory and stopped the script: the error, without its '-'.
  [[nodiscard]] const std::string& limit_error() const { return limit_error_; }
  // If a refusal (refusal.h) has stopped the script: the error, without its '-'.
  [[nodiscard]] const std::string& own_refusal() const { return own_refusal_; }
  // Returns true if the last command was refused although a single Redis would have run it, and the script could catch
  // that error.
  [[nodiscard]] bool last_call_was_unsupported() const { return is_unsupported_; }

 private:
  Called check_and_run(std::span<const std::string_view> arguments, resp::Writer& reply);
  Called check(const Command& command, std::span<const std::string_view> arguments);
  Called run(const Command& command, std::span<const std::string_view> arguments, resp::Writer& reply);
  Called call_elsewhere(const Command& command, std::span<const std::string_view> arguments, resp::Writer& reply);
  Called select(std::string_view number, resp::Writer& reply);
  Called answer_from_inputs(const Command& command, std::span<const std::string_view> arguments, resp::Writer& reply);
  [[nodiscard]] bool describe_node(const Command& command, std::span<const std::string_view> arguments,
                                   resp::Writer& reply);
  // Refuses a command that Redis would run. `error` has the form of Called::error, and `advice` is appended to it.
  Called refuse_as_unsupported(std::string_view error, std::string_view advice = {});
  [[nodiscard]] bool stops_at_refusals() const;
  Called measure(Called called, std::string_view reply);

  Context& context_;
  ScriptHost& host_;
  const store::RenamedCommands* renamed_;  // null if every command has its own name
  std::vector<std::string_view> renamed_arguments_;
  bool read_only_;
  bool allows_oom_;
  std::string refusal_;  // an answer's text
  std::uint32_t db_;     // SELECT inside the script counts for the script only
  ScriptMeter* meter_;
  std::uint64_t time_us_ = 0;  // as in Redis, TIME has one result in a whole script
  std::string limit_error_;
  std::string own_refusal_;
  bool is_unsupported_ = false;
};

}  // namespace redraft::commands
