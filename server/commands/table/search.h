#pragma once

#include <array>

#include "server/commands/record.h"

namespace redraft::commands {

inline constexpr std::array<Record, 0> kSearchCommands{};

}  // namespace redraft::commands
