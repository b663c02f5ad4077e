#include "server/commands/script_meter.h"

#include <algorithm>

#include "server/commands/memory/charged_execution.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/read_meter.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

// These constants decide when a logged script ends, so changing one needs a new feature level.
constexpr scripting::Budget kBaseBudget;
constexpr std::uint64_t kStepsEarnedPerCall = 10'000;
constexpr std::uint64_t kStepsEarnedPerByte = 64;
constexpr std::uint64_t kBaseEffort = 4'000'000'000;
constexpr std::uint64_t kEffortEarnedPerKey = 2'000;
constexpr std::uint64_t kEffortPerFixedStep = 10;
constexpr std::uint64_t kBaseLuaBytes = std::uint64_t{1} << 30;
constexpr std::uint64_t kLuaBytesPerInputByte = 8;

}  // namespace

ScriptMeter::ScriptMeter(Context& context, std::uint64_t machine_bytes)
    : context_(context),
      fixed_steps_(std::min(context.store.setting_number("script-steps-max", 0), std::uint64_t{1} << 60)),
      fixed_memory_(context.store.setting_number("script-memory-max", 0)),
      machine_bytes_(std::max(machine_bytes != 0 ? machine_bytes : kBaseBudget.memory_bytes, fixed_memory_)) {
  // A source Redis has run the script already, so lowered limits do not apply to it.
  if (context.from_source && fixed_steps_ <= kBaseBudget.steps) fixed_steps_ = 0;
  if (context.from_source) fixed_memory_ = 0;
  std::uint64_t bytes = 0;
  for (const std::string_view argument : context.arguments.subspan(3)) bytes += argument.size();
  add_input(bytes);
}

// Measuring the keys can take as long as the command. While much memory is left, the arguments serve as an upper bound.
void ScriptMeter::execute(Context& command) {
  const Command& record = *command.command;
  command.work += command.argument_count() * (record.is(kWrite) ? kStoreWork : kLookupWork);
  if (!record.is(kWrite)) return execute_charged(command);
  if (record.reach == Reach::kKeyspace) command.work += store::kSlotCount;
  const MemoryDemand demand = memory_demand(record, command.arguments);
  if (demand.open_ended == 0 && record.growth != Growth::kUnchecked &&
      held_bytes_ + demand.bytes < machine_bytes_ / 8) {
    growth_ += static_cast<std::int64_t>(demand.bytes);
    return execute_charged(command);
  }
  const std::int64_t before = size_of_named_keys(command);
  execute_charged(command);
  std::int64_t added = size_of_named_keys(command) - before;
  // These two can write to another database.
  if (record.id == CommandId::kMove) return;
  const bool has_option_db = record.id == CommandId::kCopy && command.argument_count() > 4;
  if (has_option_db) added = before;
  growth_ += added;
  command.work += kStoreWork + static_cast<std::uint64_t>(std::max<std::int64_t>(added, 0)) / 16;
}

bool ScriptMeter::count_call(std::size_t reply_bytes) {
  ++calls_;
  if (const store::Journal* const journal = context_.store.journal()) {
    const auto kept = static_cast<std::int64_t>(journal->bytes() + context_.surroundings.withheld_bytes());
    // Under maxmemory, the operator has decided how much data a script may add.
    const bool has_limit = net_growth_budget(context_) != nullptr && context_.budget->limit().bytes != 0;
    const std::int64_t growth = has_limit ? std::min<std::int64_t>(growth_, 0) : growth_;
    held_bytes_ = static_cast<std::uint64_t>(std::max<std::int64_t>(growth + kept, 0));
    if (held_bytes_ >= machine_bytes_) return false;
  }
  add_input(reply_bytes);
  return true;
}

void ScriptMeter::add_input(std::uint64_t bytes) {
  input_bytes_ += bytes;
  const std::uint64_t earned = kStepsEarnedPerCall * calls_ + kStepsEarnedPerByte * input_bytes_;
  budget_.steps = fixed_steps_ != 0 ? fixed_steps_ : kBaseBudget.steps + earned;
  // Only keys that existed before the request earn more time, so an endless loop runs out of them.
  const store::Journal* const journal = context_.store.journal();
  budget_.effort = std::max(kBaseEffort, kEffortPerFixedStep * fixed_steps_) +
                   (journal == nullptr ? 0 : kEffortEarnedPerKey * journal->old_key_count());
  if (context_.meter != nullptr) budget_.effort = 2 * ReadMeter::kSteps;  // for its commands and for its own code
  if (fixed_memory_ != 0) {
    budget_.memory_bytes = fixed_memory_;
    budget_.heap_bytes = std::max(kBaseBudget.heap_bytes, 4 * fixed_memory_);
    return;
  }
  const std::uint64_t left = machine_bytes_ - held_bytes_;
  budget_.memory_bytes = std::min(left, kBaseLuaBytes + kLuaBytesPerInputByte * input_bytes_);
  budget_.heap_bytes = left + machine_bytes_ / 2;
  budget_.buffer_bytes = std::max(budget_.memory_bytes / 2, kBaseBudget.memory_bytes);  // a buffer is copied once
}

}  // namespace redraft::commands
