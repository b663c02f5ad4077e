#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace redraft::store {
class Breather;
}

namespace redraft::commands {

class Context;
class ScriptHost;
struct Command;

// Asked on the leader before FUNCTION LOAD or RESTORE is logged; true for any other command.
[[nodiscard]] bool libraries_load_in_time(const Command& command, std::span<const std::string_view> arguments,
                                          ScriptHost& host, std::uint8_t level, store::Breather& breather);
inline constexpr std::string_view kLoadTimeout = "ERR Error registering functions: ERR FUNCTION LOAD timeout";

}  // namespace redraft::commands
