#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "resp/writer.h"

namespace redraft::commands {

// The parts of DEBUG that scripts share with clients.

// The replicated setting, which is no directive, that DEBUG SET-DISABLE-DENY-SCRIPTS changes. While it is 1, scripts
// may call DEBUG PROTOCOL and DEBUG SLEEP.
inline constexpr std::string_view kScriptsMayDebug = "scripts-may-debug";

// Answers DEBUG PROTOCOL with a sample of the named reply type.
void answer_debug_protocol(std::string_view type, resp::Writer& reply);

// Converts the argument of DEBUG SLEEP to microseconds. If it is invalid, replies with the error and returns nullopt.
[[nodiscard]] std::optional<std::uint64_t> read_debug_sleep_us(std::string_view seconds, resp::Writer& reply);

}  // namespace redraft::commands
