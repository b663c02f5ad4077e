#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/commands/command.h"

namespace redraft::store {
class Store;
}

namespace redraft::commands {

// These rules apply below feature level 6, and for proxies of release 0.5.0. Otherwise a ReadMeter decides.

// The most bytes of arguments and values that a short read handles.
inline constexpr std::uint64_t kShortReadMax = std::uint64_t{16} << 10;

// Returns true if the command is a read that is cheap enough for every node to execute: its time and its reply are
// known to be small before it runs. All nodes with the same state and clock get the same result.
[[nodiscard]] bool is_short_read(store::Store& store, std::uint32_t db, const Command& command,
                                 std::span<const std::string_view> arguments);

}  // namespace redraft::commands
