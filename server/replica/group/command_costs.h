#pragma once

#include <cstdint>
#include <vector>

#include "server/commands/command_id.h"

namespace redraft::replica {

// What a command takes to apply, judged by the last ones of its kind. A script may take anything, so it is never
// expected to be as fast as the fastest. One slow command alone is not believed: the time is the wall's, and the thread
// may have been off its processor.
class CommandCosts {
 public:
  CommandCosts();

  [[nodiscard]] std::uint64_t expected_ns(commands::CommandId id) const { return costs_[number_of(id)].expected_ns; }
  void took(commands::CommandId id, std::uint64_t ns);

 private:
  struct Cost {
    std::uint64_t least_ns = 0;
    std::uint64_t expected_ns = 0;
    std::uint64_t slowest_ns = 0;  // lately, believed or not
  };

  [[nodiscard]] std::size_t number_of(commands::CommandId id) const {
    const auto number = static_cast<std::size_t>(id);
    return number < costs_.size() ? number : 0;
  }

  std::vector<Cost> costs_;  // by the command's number
};

}  // namespace redraft::replica
