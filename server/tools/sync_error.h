#pragma once

#include <string>

#include "base/result.h"

namespace redraft::net {

// Turns a node's error reply to SYNC into the message of --backup and --export.
[[nodiscard]] inline Error sync_error(const std::string& reply) {
  const char* const advice = reply.starts_with("NOMASTERLINK")
                                 ? "\nAsk another node, or add --allow-stale to take whatever this node has."
                                 : "";
  return {ErrorCode::kInvalid, "the server says: " + reply + advice};
}

}  // namespace redraft::net
