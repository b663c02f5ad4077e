#include "server/commands/read_meter.h"

#include <utility>

#include "server/commands/scripts.h"

namespace redraft::commands {
namespace {

struct OverBudget {};

constexpr std::uint64_t kWorkingBytes = 4 * ReadMeter::kBytes;

}  // namespace

bool may_repeat_on_all_nodes(const Command& command) {
  using enum CommandId;
  if (command.reach == Reach::kAnyShard || command.id == kTime || is_script_call(command)) return true;
  // RANDOMKEY depends on which expired keys a node has freed, and each node builds its own search indexes.
  return command.where == Where::kLeader && command.is(kReadonly) && (command.categories & kSearchCategory) == 0 &&
         command.id != kRandomkey;
}

// A script could branch on a number that differs between nodes.
bool may_repeat_in_script(const Command& command) {
  using enum CommandId;
  if (command.id == kDbsize || command.id == kMemoryUsage || command.id == kObjectFreq ||
      command.id == kObjectIdletime) {
    return false;
  }
  return command.id == kSelect || may_repeat_on_all_nodes(command);
}

void ReadMeter::run(Context& context) {
  for (const std::string_view argument : context.arguments) steps_ += kLookupWork + argument.size() / kBytesPerStep;
  if (steps_ > kSteps) is_long_ = true;
  if (is_long_) return context.reply.null();
  if (is_script_call(*context.command)) return run_alone(context);  // the script counts its own steps
  running_ = {&context, context.reply.defer(), context.work};
  const bool applying = std::exchange(context.applying, false);
  const std::uint64_t memory_left = std::exchange(context.memory_left, kWorkingBytes);
  context.may_block = false;
  context.reply.set_limit(kBytes);
  try {
    run_alone(context);
  } catch (const OverBudget&) {
    is_long_ = true;
  } catch (const MemoryShortage&) {
    is_long_ = true;
  }
  context.reply.set_limit(kNoTransientMax);
  context.memory_left = memory_left;
  context.applying = applying;
  const Running ran = *std::exchange(running_, std::nullopt);
  steps_ = steps_with(ran);
  if (steps_ > kSteps) is_long_ = true;
  if (!is_long_) return;
  context.reply.rollback(ran.reply_start);
  context.reply.null();
}

void ReadMeter::breathe() {
  if (running_ && steps_with(*running_) > kSteps) throw OverBudget{};
  node_.breathe();
}

std::uint64_t ReadMeter::steps_with(const Running& running) const {
  const std::uint64_t reply_bytes =
      running.context->reply.nominal_size(running.reply_start, kStepsPerElement * kBytesPerStep);
  return steps_ + running.context->work - running.work_before + reply_bytes / kBytesPerStep;
}

}  // namespace redraft::commands
