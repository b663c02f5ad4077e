#pragma once

#include <cstdint>
#include <vector>

#include "server/commands/command_id.h"

namespace redraft::replica {

// Estimates how long a command takes to apply, from recent runs of the same command. A script can take any amount of
// time, so its estimate has a lower bound. A single slow run is ignored, because the measurement is elapsed time and
// the thread may have been descheduled.
class CommandCosts {
 public:
  CommandCosts();

  [[nodiscard]] std::uint64_t expected_ns(commands::CommandId id) const { return costs_[number_of(id)].expected_ns; }
  void took(commands::CommandId id, std::uint64_t ns);

 private:
  struct Cost {
    std::uint64_t least_ns = 0;
    std::uint64_t expected_ns = 0;
    std::uint64_t slowest_ns = 0;  // the slowest recent run, including ignored outliers
  };

  [[nodiscard]] std::size_t number_of(commands::CommandId id) const {
    const auto number = static_cast<std::size_t>(id);
    return number < costs_.size() ? number : 0;
  }

  std::vector<Cost> costs_;  // indexed by CommandId
};

}  // namespace redraft::replica
