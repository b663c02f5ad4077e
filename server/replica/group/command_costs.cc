#include "server/replica/group/command_costs.h"

#include <algorithm>

#include "server/commands/command.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kLeastOfScripts_ns = 50'000;
// The estimated run time of a script until some have been measured. It is high because hundreds may arrive at once.
constexpr std::uint64_t kUnknownScript_ns = 1'000'000;
constexpr std::uint64_t kMemory = 8;  // each cheap run lowers the estimate by at most 1/kMemory
constexpr std::uint64_t kMemoryOfSlowest = 64;

}  // namespace

CommandCosts::CommandCosts() : costs_(static_cast<std::size_t>(commands::CommandId::kTransaction) + 1) {
  const auto runs_others = [this](commands::CommandId id) {
    costs_[static_cast<std::size_t>(id)] = {kLeastOfScripts_ns, kUnknownScript_ns, kUnknownScript_ns};
  };
  runs_others(commands::CommandId::kTransaction);
  for (const commands::Command& command : commands::all_commands()) {
    const auto number = static_cast<std::size_t>(command.id);
    if (number >= costs_.size()) costs_.resize(number + 1);
    if ((command.categories & commands::kScripting) != 0) runs_others(command.id);
  }
}

void CommandCosts::took(commands::CommandId id, std::uint64_t ns) {
  Cost& cost = costs_[number_of(id)];
  const std::uint64_t slowly = cost.expected_ns - cost.expected_ns / kMemory;
  cost.expected_ns = std::max({std::min(ns, cost.slowest_ns), slowly, cost.least_ns});
  cost.slowest_ns = std::max(ns, cost.slowest_ns - cost.slowest_ns / kMemoryOfSlowest);
}

}  // namespace redraft::replica
