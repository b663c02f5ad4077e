#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/commands/command.h"
#include "server/store/store.h"

namespace redraft::replica {

// Estimates the memory for a command's reply and for the copies that it makes, from the present sizes of its keys. The
// leader uses the estimate only to decide how many such commands may be in flight.
[[nodiscard]] std::uint64_t estimate_reply(const store::Store& store, std::uint32_t db,
                                           const commands::Command& command,
                                           std::span<const std::string_view> arguments);

}  // namespace redraft::replica
