#pragma once

#include <span>
#include <string>

namespace redraft::proxy {

// Runs `redraft-server proxy` until a signal stops it, and returns the exit status. `arguments` are those after
// "proxy".
[[nodiscard]] int run_standalone(std::span<const std::string> arguments);

}  // namespace redraft::proxy
