#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "server/commands/context.h"

namespace redraft::commands {

// A refusal is an error that redraft gives where Redis would run the command. A program that is right on Redis does not
// expect it, so its script or transaction must not continue without the command. The code that runs the command in a
// request calls `collect_refusal`, and undoes the request if there is one. In a log entry, every node must come to the
// same refusal.

// Returns true if the command can be refused in a transaction, which must then be undoable.
[[nodiscard]] inline bool may_refuse(const Command& command) {
  return command.has(kMayRefuse) || (command.categories & (kJsonCategory | kBloomCategory | kSearchCategory)) != 0;
}

// The source of REPLICAOF has run its request already, so the other commands of that request take effect.
[[nodiscard]] inline bool undoes_refusals(const Context& context) {
  return context.has(Feature::kWholeRefusals) && !context.from_source;
}

// Lets `into` receive the error, without its '-', if the context's next command is refused.
inline void collect_refusal(Context& context, std::string& into) {
  context.refusal = undoes_refusals(context) && (context.from_script || may_refuse(*context.command)) ? &into : nullptr;
}

// Replies with an error that Redis would not give.
inline void refuse_command(Context& context, std::string_view error) {
  context.reply.error(error);
  if (context.refusal != nullptr && context.refusal->empty()) *context.refusal = error;
}

// Replies with the error's message. The code kUnsupported marks a refusal.
inline void answer_error(Context& context, const Error& error, std::string_view prefix = {}) {
  const std::string text = std::string(prefix).append(error.message);
  error.code == ErrorCode::kUnsupported ? refuse_command(context, text) : context.reply.error(text);
}

}  // namespace redraft::commands
