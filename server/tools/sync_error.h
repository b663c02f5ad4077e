#pragma once

#include <fmt/core.h>
#include <string>

#include "base/result.h"

namespace redraft::tools {

// Turns a node's error reply to SYNC into the message of --backup and --export.
[[nodiscard]] inline Error sync_error(const std::string& reply) {
  const char* const advice =
      reply.starts_with("NOMASTERLINK")
          ? "\nUse another node, or add --allow-stale to accept data that may lack recent writes."
          : "";
  return {ErrorCode::kInvalid, fmt::format("the server refused SYNC: {}{}", reply, advice)};
}

}  // namespace redraft::tools
