#pragma once

#include <string_view>

#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/fields.h"

namespace redraft::proxy {

// Returns the command of a request whose words are separated by spaces.
[[nodiscard]] inline const commands::Command& command_in(std::string_view line) {
  return command_of(protocol::split_words(line));
}

}  // namespace redraft::proxy
